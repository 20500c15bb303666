package topicrestore

import (
	"cmp"
	"math"
	"slices"

	"tidemark/cmd/internal/commands/copytopic"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/scan"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// recordStats describes the committed records of a topic, as far as a config could reject or delete them.
type recordStats struct {
	records            int64
	oldestMs, newestMs int64
	nullKeys           bool
	// These are generous estimates, because the copy may compress worse than the producer did.
	recordBytes, partitionBytes int64 // of the largest
}

func (s *recordStats) add(r *record.Record, batchBytes int) {
	s.records, s.nullKeys = s.records+1, s.nullKeys || r.Key == nil
	s.recordBytes = max(s.recordBytes, int64(record.HeaderSize+min(copytopic.MaxSize(r), 2*batchBytes)))
	if r.Timestamp != record.NoTimestamp {
		s.oldestMs, s.newestMs = min(s.oldestMs, r.Timestamp), max(s.newestMs, r.Timestamp)
	}
}

// trimmedSource ends after the last committed record.
type trimmedSource struct {
	scan.Source
	info scan.Info
}

func (s trimmedSource) Info() scan.Info { return s.info }

// readRecords verifies the topic's records before anything is changed, and counts those that each group has consumed.
func (r *topicRestore) readRecords() error {
	logs, err := r.logsOf(r.Topic)
	if err != nil {
		return err
	}
	var offsets int64
	for _, l := range logs {
		offsets += l.End - l.Start
	}
	progress, end := r.Progress("verify", offsets)
	defer end()
	r.stats.oldestMs = math.MaxInt64
	for _, l := range logs {
		if err := r.readPartition(l, progress); err != nil {
			return r.unreadable(l, err)
		}
	}
	return nil
}

func (r *topicRestore) readPartition(l backup.Log, progress func(int64)) error {
	var ahead []*GroupOffset // the offsets that the read has not reached yet
	for _, g := range r.groups {
		ahead = append(ahead, &g.offsets[l.Name.Partition])
	}
	slices.SortFunc(ahead, func(a, b *GroupOffset) int { return cmp.Compare(a.Saved, b.Saved) })
	source, end, before := l.Source(), l.Start, r.stats.records
	reach := func(offset int64) {
		for ; len(ahead) > 0 && ahead[0].Saved <= offset; ahead = ahead[1:] {
			ahead[0].consumed = r.stats.records - before
		}
	}
	visit := func(batches []byte) error {
		for b, err := range batchlog.Split(batches) {
			if err != nil {
				return err
			}
			for one, err := range batchlog.Records(b.Bytes, record.IterOptions{MaxBytes: math.MaxInt32}) {
				if err != nil {
					return err
				}
				if !b.Header.IsControl() && one.Offset >= l.Start {
					reach(one.Offset)
					r.stats.add(one, len(b.Bytes))
					end = one.Offset + 1
				}
			}
		}
		return r.ctx.Err()
	}
	if l.Start < l.End {
		q := scan.Query{Filter: filter.Offsets(l.Start, l.End), Committed: true, Progress: progress, Usage: new(scan.Usage)}
		if err := source.Read(q, visit); err != nil {
			return err
		}
		r.stats.partitionBytes = max(r.stats.partitionBytes, 2*l.Bytes)
	}
	reach(math.MaxInt64)
	r.sources = append(r.sources, trimmedSource{source, scan.Info{Start: l.Start, Stable: end, End: end}})
	return nil
}
