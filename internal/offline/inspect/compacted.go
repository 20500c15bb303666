package inspect

import (
	"cmp"
	"fmt"
	"path/filepath"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// CheckCompaction returns an omission if compaction has passed the end of a range, or else nil. Records after the range
// may then have replaced records in it. A range that reaches the end of the log still has every key.
//
// The cleaner's position decides. Where that is unknown, as on Kafka, a gap in the offsets counts as evidence.
func CheckCompaction(fsys vfs.FS, t target.Target, settings *target.Settings, r Range,
	zone *time.Location) (*target.Omission, error) {
	if r.ToTime == nil && r.ToOffset == nil || t.Remote != nil || t.IsMetadata() { // a tiered topic is never compacted
		return nil, nil
	}
	cfg, _ := settings.Topic(t)
	state, err := compactionOf(fsys, t, cfg, settings)
	if err != nil || !state.possible() {
		return nil, err
	}
	log, err := target.OpenForScan(fsys, t, cfg)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	c := compactionCheck{log}
	cleanedTo, err := c.cleanedPast(r, state)
	if err != nil || cleanedTo == 0 {
		return nil, err
	}
	verb, advice := "has", fmt.Sprintf("the earliest --to with a complete result is offset %d", cleanedTo)
	if state.cleanedTo < 0 {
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

// compactionState is what is known about the compaction of a log without reading it.
type compactionState struct {
	cleanedTo             int64 // the first offset that the cleaner has not seen, or -1 if that is unknown
	compacts, policyKnown bool
}

func (s compactionState) possible() bool {
	return s.cleanedTo > 0 || s.cleanedTo < 0 && (s.compacts || !s.policyKnown)
}

func compactionOf(fsys vfs.FS, t target.Target, cfg commitlog.Config, settings *target.Settings,
) (s compactionState, err error) {
	if leader, ok := t.Source.(Leader); ok {
		if s.cleanedTo, err = leader.CleanedTo(); s.cleanedTo < 0 {
			s.compacts, s.policyKnown = leader.CleanupPolicy()
		}
		return s, err
	}
	s = compactionState{cleanedTo: -1, compacts: cfg.CleanupPolicy.Compact()}
	_, inMetadata := settings.TopicID(t)
	s.policyKnown = s.compacts || inMetadata || t.Configs != nil
	if t.LogDir != "" && t.State == layout.Live && t.Configs == nil {
		// A partition without an entry has not been compacted here, but a replica may have copied a compacted log.
		offsets, err := checkpoint.ReadOffsets(fsys, filepath.Join(t.LogDir, checkpoint.CleanerOffsetFile))
		s.cleanedTo = cmp.Or(offsets[t.TopicPartition()], -1)
		s.policyKnown = s.policyKnown || err == nil
	}
	return s, nil
}

type compactionCheck struct{ log scan.Log }

// gapSearchOffsets limits the search for a gap past the end of a range, if the topic may not be compacted at all.
const gapSearchOffsets = 10_000

// cleanedPast returns the offset up to which the log may be compacted, or 0 if that cannot have affected the range.
func (c compactionCheck) cleanedPast(r Range, state compactionState) (int64, error) {
	from, after := r.Offsets(c.log)
	cleanedTo := state.cleanedTo
	if cleanedTo < 0 || cleanedTo > c.log.EndOffset() {
		cleanedTo = c.log.EndOffset()
	}
	if from >= min(after, cleanedTo) {
		return 0, nil
	}
	after, err := c.firstAt(r.ToTime, from, min(after, cleanedTo))
	if err != nil || after >= cleanedTo {
		return 0, err
	}
	if state.cleanedTo >= 0 {
		return cleanedTo, nil
	}
	if r.FromTime != nil {
		first, err := c.firstAt(r.FromTime, from, after)
		if err != nil {
			return 0, err
		}
		if from, err = c.lastDataOffset(from, first); err != nil { // the first records of the range may be gone
			return 0, err
		}
	}
	to := cleanedTo
	if !state.policyKnown {
		to = min(to, after+gapSearchOffsets)
	}
	if found, err := c.hasGap(from, to); err != nil || !found {
		return 0, err
	}
	return cleanedTo, nil
}

// firstAt returns the offset of the first data record in [from, to) with a timestamp at or after ms. The result is to
// if there is none, or if ms is nil.
func (c compactionCheck) firstAt(ms *int64, from, to int64) (int64, error) {
	if ms == nil {
		return to, nil
	}
	first := to
	options := quietScan(Range{FromOffset: &from, ToOffset: &to, FromTime: ms})
	err := scan.Records(c.log, options, scan.EmptyOffsetSpan, func(part *scan.OffsetSpan) error {
		if part.Records == 0 {
			return nil
		}
		first = part.From
		return scan.ErrStop
	})
	return first, err
}

// lastDataOffset returns the last offset of a data batch with records in [from, to), or else from.
func (c compactionCheck) lastDataOffset(from, to int64) (int64, error) {
	for size := int64(1); from < to; size *= 16 {
		start, last := max(from, to-size), int64(-1)
		options := quietScan(Range{FromOffset: &start, ToOffset: &to})
		err := scan.Batches(c.log, options, func(h *record.Header, _ []byte) error {
			if !h.IsControl() && h.Count != 0 {
				last = min(h.LastOffset, to-1)
			}
			return nil
		})
		if err != nil || last >= 0 {
			return last, err
		}
		to = start
	}
	return from, nil
}

// hasGap reports whether one of the offsets [from, to) has no record.
func (c compactionCheck) hasGap(from, to int64) (bool, error) {
	next, found := from, false
	options := quietScan(Range{FromOffset: &from, ToOffset: &to})
	options.OnCorruption = func(error) error {
		next = to // the skipped offsets are no gap
		return nil
	}
	err := scan.Batches(c.log, options, func(h *record.Header, _ []byte) error {
		if found = h.Count >= 0 && (h.BaseOffset > next || h.Count <= h.LastOffsetDelta()); found {
			return scan.ErrStop
		}
		next = h.NextOffset()
		return nil
	})
	return found, err
}

// quietScan returns the options of a scan beside a search, which itself reports corruption.
func quietScan(r Range) scan.Options {
	return scan.Options{Range: r, OnCorruption: func(error) error { return nil }}
}

// largestTimestampBefore returns the largest timestamp of the data records below an offset, or -1. It uses only the
// isolation and the usage of o. The last records usually have that timestamp, or let the indexes skip most of the
// others.
func largestTimestampBefore(fsys vfs.FS, t target.Target, cfg commitlog.Config, end int64, o CatOptions,
) (int64, error) {
	const lastOffsets = 64
	largest := record.NoTimestamp
	read := func(r Range) error {
		options := CatOptions{Range: r, Committed: o.Committed, Usage: o.Usage, Omit: func(target.Omission) {}}
		return Extract(fsys, t, cfg, options, nil, nil, func(l Line) error {
			largest = max(largest, l.Timestamp)
			return nil
		})
	}
	last := end - lastOffsets
	if err := read(Range{FromOffset: &last, ToOffset: &end}); err != nil {
		return largest, err
	}
	err := read(Range{ToOffset: &last, FromTime: new(largest + 1)})
	return largest, err
}
