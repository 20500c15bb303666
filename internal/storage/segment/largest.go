package segment

import (
	"cmp"
	"errors"
	"math"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/summary"
)

// largestState caches the largest timestamp of the segment. It is always known while the segment is active.
type largestState struct {
	mu    locks.Mutex
	entry index.TimeEntry // the timestamp, and the last offset of the first batch that has it
	known bool
}

// noLargest returns the largest timestamp of an empty segment.
func (s *Segment) noLargest() index.TimeEntry {
	return index.TimeEntry{Timestamp: index.NoTimestamp, Offset: s.base}
}

// larger returns the running maximum after one more batch. Of batches with equal timestamps, the first one counts.
func larger(e index.TimeEntry, maxTimestamp, lastOffset int64) index.TimeEntry {
	if maxTimestamp > e.Timestamp {
		return index.TimeEntry{Timestamp: maxTimestamp, Offset: lastOffset}
	}
	return e
}

// LargestTimestamp returns the largest timestamp of the segment's batches in ms, or -1 if none is 0 or more. The first
// call takes it from the verification record, or from the end of the time index, which it checks against the log.
func (s *Segment) LargestTimestamp() (int64, error) {
	e, err := s.largestEntry()
	return e.Timestamp, err
}

func (s *Segment) largestEntry() (index.TimeEntry, error) {
	if e, known := s.cachedLargest(); known {
		return e, nil
	}
	return s.loadLargest()
}

func (s *Segment) cachedLargest() (e index.TimeEntry, known bool) {
	s.largest.mu.Lock()
	defer s.largest.mu.Unlock()
	return s.largest.entry, s.largest.known
}

func (s *Segment) loadLargest() (index.TimeEntry, error) {
	if err := s.ensureTrust(endsChecked); err != nil {
		return index.TimeEntry{}, err
	}
	e, _, err := s.files().times.Last()
	if err != nil {
		return index.TimeEntry{}, err
	}
	s.largest.mu.Lock()
	defer s.largest.mu.Unlock()
	if !s.largest.known {
		s.largest.entry, s.largest.known = e, true
	}
	return s.largest.entry, nil
}

func (s *Segment) raiseLargest(b Batch) index.TimeEntry {
	s.largest.mu.Lock()
	defer s.largest.mu.Unlock()
	s.largest.entry = larger(s.largest.entry, b.MaxTimestamp, b.LastOffset)
	return s.largest.entry
}

func (s *Segment) setLargest(e index.TimeEntry) {
	s.largest.mu.Lock()
	defer s.largest.mu.Unlock()
	if s.largest.known && e.Timestamp < s.largest.entry.Timestamp {
		s.env.lowered.Add(1)
	}
	s.largest.entry, s.largest.known = e, true
}

// MaxTimestamp returns the first record before the position end that has the segment's largest timestamp.
//
// As in Kafka, the record may lie below the log start offset. Messages of magic 0 have no timestamps, so a segment
// of them has no such record.
func (s *Segment) MaxTimestamp(end int64) (TimestampOffset, bool, error) {
	if err := s.ensureTrust(usable); err != nil {
		return TimestampOffset{}, false, err
	}
	return s.backend.maxTimestamp(end)
}

func (s localSegment) maxTimestamp(end int64) (TimestampOffset, bool, error) {
	// The largest timestamp may belong to a corrupt batch, and the search itself may discover that. A rebuild then finds
	// the largest timestamp of the good batches.
	for {
		if !s.corruptSinceBuild() {
			found, ok, err := s.findLargest(end)
			if errors.Is(err, errRestart) {
				continue
			}
			if ok || err != nil || !s.corruptSinceBuild() {
				return found, ok, err
			}
		}
		if err := s.rebuild("the batch with the largest timestamp may be corrupt"); err != nil {
			return TimestampOffset{}, false, err
		}
	}
}

func (s *Segment) findLargest(end int64) (TimestampOffset, bool, error) {
	largest, err := s.largestEntry()
	if err != nil {
		return TimestampOffset{}, false, err
	}
	pos, err := s.positionNear(largest.Offset, end)
	if err != nil {
		return TimestampOffset{}, false, err
	}
	sc := s.scan(pos, end, scanOptions{})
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
		h, expected := sc.Header(), s.base // a batch that the time index does not confirm is checked like one after a gap
		if h.LastOffset == largest.Offset {
			expected = -1
		}
		return found, ok, cmp.Or(s.confirmHeader(&h, sc.Pos(), end, expected), err)
	}
	return TimestampOffset{}, false, sc.ioErr()
}

// positionNear returns a position shortly before the batch that holds offset. Where offset index entries are far apart,
// it uses the timestamp summary to get closer.
func (s *Segment) positionNear(offset, end int64) (int64, error) {
	start, err := s.offsetFloor(offset, end)
	if err != nil || end-start.Pos <= smallLogBytes {
		return start.Pos, err
	}
	sc := s.scan(start.Pos, end, scanOptions{})
	defer sc.close()
	for !inIndexGap(&sc, start.Pos) {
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
