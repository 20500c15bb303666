package clusterlog

import (
	"errors"

	"tidemark/internal/offline/scan"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/internal/storage/search/logsearch"
	"tidemark/record"
)

// CheckMarker is [logsearch.CheckMarker].
func (p *Partition) CheckMarker(marker, ms int64, usage *scan.Usage) *logsearch.MarkerHit {
	own := p.cluster.OpenAt(p.name, p.Info()) // so that the read-ahead does not repeat the reads in other partitions
	first := func(f filter.Filter) (commitlog.TimestampOffset, error) { return own.firstRecord(f, usage) }
	return logsearch.CheckMarker(first, marker, p.Info().End, ms)
}

func (p *Partition) firstRecord(f filter.Filter, usage *scan.Usage) (commitlog.TimestampOffset, error) {
	found, read := commitlog.TimestampOffset{Offset: -1}, 0
	q := query{Query: scan.Query{Filter: f, ContinueTo: f.To, Progress: func(int64) {}, Usage: usage}}
	err := p.read(q, func(batches []byte) (err error) {
		found, err = firstMatch(batches, &f)
		switch read += len(batches); {
		case found.Offset >= 0:
			return scan.ErrStop
		case read >= logsearch.MaxFinderBytes:
			return logsearch.ErrTooFar
		}
		return err
	}, (*omission).asError)
	if errors.Is(err, scan.ErrStop) {
		err = nil
	}
	return found, err
}

func firstMatch(batches []byte, f *filter.Filter) (commitlog.TimestampOffset, error) {
	none := commitlog.TimestampOffset{Offset: -1}
	for b, err := range batchlog.Split(batches) {
		if err != nil {
			return none, err
		}
		if !f.MayHold(&b.Header) {
			continue
		}
		for r, err := range batchlog.Records(b.Bytes, record.IterOptions{SkipKV: true}) {
			if err != nil {
				return none, err
			}
			if f.Matches(r) {
				return commitlog.TimestampOffset{Timestamp: r.Timestamp, Offset: r.Offset}, nil
			}
		}
	}
	return none, nil
}
