package segment

import (
	"cmp"
	"errors"
	"math"

	"tidemark/internal/storage/index/summary"
)

// MaxTimestamp returns the first record before the position end that has the segment's largest timestamp.
//
// As in Kafka, the record may lie below the log start offset. Messages of magic 0 have no timestamps, so a segment
// of them has no such record.
func (s *Segment) MaxTimestamp(end int64) (TimestampOffset, bool, error) {
	if err := s.ensureUsable(); err != nil {
		return TimestampOffset{}, false, err
	}
	adopted := s.current.load().seal == sealAdopted
	found, ok, err := s.backend.maxTimestamp(end)
	if ok || err != nil || !adopted {
		return found, ok, err
	}
	// No header has the timestamp in the seal, so the last one may have become corrupt.
	if err := s.confirmSeal(); err != nil {
		return found, false, err
	}
	return s.MaxTimestamp(end)
}

func (s localSegment) maxTimestamp(end int64) (TimestampOffset, bool, error) {
	// The largest timestamp may belong to a corrupt batch, and the search itself may discover that. A rebuild then finds
	// the largest timestamp of the good batches.
	for {
		f := s.files()
		if !s.corruptSinceBuild(f) {
			found, ok, err := s.findLargest(end)
			if errors.Is(err, errRestart) {
				continue
			}
			if ok || err != nil || !s.corruptSinceBuild(f) {
				return found, ok, err
			}
		}
		if err := s.rebuild(f, "the batch with the largest timestamp may be corrupt"); err != nil {
			return TimestampOffset{}, false, err
		}
	}
}

// findLargest searches for the cached largest timestamp, starting at the batch that is recorded with it.
func (s *Segment) findLargest(end int64) (TimestampOffset, bool, error) {
	largest, err := s.largestEntry()
	if err != nil {
		return TimestampOffset{}, false, err
	}
	sc, err := s.seekNear(largest.Offset, end)
	if err != nil {
		return TimestampOffset{}, false, err
	}
	defer sc.close()
	q := summary.Query{Earliest: largest.Timestamp, Latest: largest.Timestamp, From: math.MinInt64}
	for sc.next() {
		if sc.Header().MaxTimestamp != largest.Timestamp {
			continue
		}
		found, ok, err := s.searchBatch(&sc, q)
		if sc.Err() != nil {
			continue // the batch was rejected, but a later one may have the same timestamp
		}
		if sc.Header().Magic == 0 {
			return TimestampOffset{}, false, err
		}
		h := sc.Header()
		expected := s.base // a batch that the time index does not confirm is checked like one after a gap
		if h.LastOffset == largest.Offset {
			expected = -1
		}
		return found, ok, cmp.Or(s.confirmHeader(&h, sc.Pos(), end, expected), err)
	}
	return TimestampOffset{}, false, sc.ioErr()
}

// seekNear is like seek, but where offset index entries are far apart, it uses the timestamp summary to get closer.
func (s *Segment) seekNear(offset, end int64) (scanner, error) {
	sc, err := s.seek(offset, end, scanOptions{intervals: 1, skipCorruption: true})
	if err != nil || end-sc.entry.Pos <= smallLogBytes {
		return sc, err
	}
	pos, err := s.positionNear(&sc, offset, end)
	sc.restart(pos, scanOptions{skipCorruption: true})
	if err != nil {
		sc.close()
	}
	return sc, err
}

// positionNear returns a position at or before the batch that holds offset. That is the start of sc if a short scan
// reaches the batch, or else the start of its block in the timestamp summary, if there is one.
func (s *Segment) positionNear(sc *scanner, offset, end int64) (int64, error) {
	start := sc.entry
	for !inIndexGap(sc, start.Pos) {
		if !sc.next() || sc.Header().LastOffset >= offset {
			return start.Pos, sc.ioErr()
		}
	}
	s.summary.noteGap(0)
	for range maxSummaryFailures { // blockOf discards a corrupt summary
		sum, err := s.summaryForLookup(end)
		if sum == nil || err != nil {
			return start.Pos, err
		}
		if b, ok := s.blockOf(sum, offset); ok {
			return max(start.Pos, b.Pos), nil
		}
	}
	return start.Pos, nil
}
