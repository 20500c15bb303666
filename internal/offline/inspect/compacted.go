package inspect

import (
	"cmp"
	"fmt"
	"iter"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	recordfilter "tidemark/internal/storage/search/filter"
	"tidemark/internal/storage/search/logsearch"
	"tidemark/record"
	"tidemark/vfs"
)

// A log directory and a Tidemark broker show how far the cleaner has come. For Kafka, a backup or a single partition's
// directory, any gap in the offsets from the start of the range on counts, which is sometimes too cautious. If the
// topic's cleanup.policy is unknown too, the command looks for gaps only up to 10,000 offsets past the range.

// CheckCompaction returns an omission if compaction has passed the end of a range, or else nil.
// [logsearch.Compaction.Passed] has the rule.
func CheckCompaction(fsys vfs.FS, t target.Target, settings *target.Settings, r Range,
	zone *time.Location) (*target.Omission, error) {
	if r.ToTime == nil && r.ToOffset == nil || t.Remote != nil || t.IsMetadata() { // a tiered topic is never compacted
		return nil, nil
	}
	cfg, _ := settings.Topic(t)
	state, err := compactionOf(fsys, t, cfg, settings)
	if err != nil || !state.Possible() {
		return nil, err
	}
	log, err := target.OpenForScan(fsys, t, cfg)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cleanedTo, err := state.Passed(scanSource{log}, r.Filter(log), log.EndOffset())
	if err != nil || cleanedTo == 0 {
		return nil, err
	}
	verb, advice := "has", fmt.Sprintf("the earliest --to with a complete result is offset %d", cleanedTo)
	if state.CleanedTo < 0 {
		verb = "may have"
	}
	if r.ToTime != nil {
		largest, err := largestTimestampBefore(fsys, t, cfg, cleanedTo, CatOptions{})
		if err != nil {
			return nil, err
		}
		advice = "the earliest time that can be answered is " + human.FormatTime(largest+1, zone)
	}
	return new(t.OmitOffsets(target.Compacted, -1, cleanedTo, "compaction %s passed the end of the range, so records "+
		"whose keys were written again later are missing; %s", verb, advice)), nil
}

func compactionOf(fsys vfs.FS, t target.Target, cfg commitlog.Config, settings *target.Settings,
) (s logsearch.Compaction, err error) {
	if leader, ok := t.Source.(Leader); ok {
		if s.CleanedTo, err = leader.CleanedTo(); s.CleanedTo < 0 {
			s.Compacts, s.PolicyKnown = leader.CleanupPolicy()
		}
		return s, err
	}
	s = logsearch.Compaction{CleanedTo: -1, Compacts: cfg.CleanupPolicy.Compact()}
	_, inMetadata := settings.TopicID(t)
	s.PolicyKnown = s.Compacts || inMetadata || t.Configs != nil
	if t.LogDir != "" && t.State == layout.Live && t.Configs == nil {
		// A partition without an entry has not been compacted here, but a replica may have copied a compacted log. An
		// unreadable checkpoint leaves the position unknown too.
		offsets, _ := t.ReadCheckpoint(fsys, checkpoint.CleanerOffsetFile)
		s.CleanedTo = cmp.Or(offsets[t.TopicPartition()], -1)
	}
	return s, nil
}

// scanSource is the [logsearch.Source] of a log that is opened for a scan. It skips corruption, which the search itself
// reports.
type scanSource struct{ log scan.Log }

func (s scanSource) Batches(from, to int64) iter.Seq2[*record.Header, error] {
	return func(yield func(*record.Header, error) bool) {
		visit := func(h *record.Header, _ []byte) error {
			if !yield(h, nil) {
				return scan.ErrStop
			}
			return nil
		}
		options := scan.Options{Range: Range{FromOffset: &from, ToOffset: &to},
			OnCorruption: func(error) error { return visit(nil, nil) }}
		if err := scan.Batches(s.log, options, visit); err != nil {
			yield(nil, err)
		}
	}
}

func (s scanSource) First(f recordfilter.Filter) (int64, error) {
	first := f.To
	options := scan.Options{Range: rangeOf(f), OnCorruption: func(error) error { return nil }}
	err := scan.Records(s.log, options, scan.EmptyOffsetSpan, func(part *scan.OffsetSpan) error {
		if part.Records == 0 {
			return nil
		}
		first = part.From
		return scan.ErrStop
	})
	return first, err
}

// rangeOf returns the offsets and the earliest time of a filter.
func rangeOf(f recordfilter.Filter) Range {
	r := Range{FromOffset: &f.From, ToOffset: &f.To}
	if f.Timed() {
		r.FromTime = &f.Earliest
	}
	return r
}

// largestTimestampBefore is [logsearch.LargestTimestamp] for a target. It uses only the isolation and the usage of o.
func largestTimestampBefore(fsys vfs.FS, t target.Target, cfg commitlog.Config, end int64, o CatOptions,
) (int64, error) {
	return logsearch.LargestTimestamp(end, func(f recordfilter.Filter, visit func(int64)) error {
		options := CatOptions{Range: rangeOf(f), Committed: o.Committed, Usage: o.Usage, Omit: func(target.Omission) {}}
		return Extract(fsys, t, cfg, options, nil, nil, func(l Line) error {
			visit(l.Timestamp)
			return nil
		})
	})
}
