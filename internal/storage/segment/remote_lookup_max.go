package segment

import (
	"errors"
	"math"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/index/summary"
)

// maxTimestamp also makes [Segment.LargestTimestamp] exact.
func (s *RemoteSegment) maxTimestamp(end int64) (TimestampOffset, bool, error) {
	var m match
	for {
		trusted := s.trusts(compared)
		largest, err := s.largestBeforeClip(end)
		if errors.Is(err, errRestart) {
			continue
		}
		if err == nil && largest >= 0 {
			q := summary.Query{Earliest: largest, Latest: math.MaxInt64, From: s.base}
			m, err = searchSegment(s.Segment, q, end, new(Trace))
		}
		if err != nil {
			return TimestampOffset{}, false, err
		}
		if trusted || largest < 0 || m.ok && m.Timestamp == largest {
			s.setLargest(index.TimeEntry{Timestamp: largest, Offset: s.base})
			return m.TimestampOffset, m.ok && largest >= 0, nil
		}
		if err := s.rebuild(s.files(), "no record has the largest timestamp"); err != nil {
			return TimestampOffset{}, false, err
		}
	}
}

// largestBeforeClip returns the largest timestamp below Remote.Next (the clip point), from the last time index entry
// before that offset and the batches after the entry.
func (s *RemoteSegment) largestBeforeClip(end int64) (int64, error) {
	if timeless, err := s.lacksTimestamps(); timeless || err != nil {
		return index.NoTimestamp, err
	}
	if !s.meta.Clipped {
		return s.LargestTimestamp()
	}
	sc, err := s.seek(s.meta.Next-1, end, scanOptions{checksums: true, skipCorruption: true})
	if err != nil {
		return 0, err
	}
	defer sc.close()
	largest, err := s.timeEntryBeforeClip()
	if err != nil {
		return 0, err
	}
	for sc.next() {
		largest = larger(largest, sc.Header().MaxTimestamp, sc.Header().LastOffset)
	}
	return largest.Timestamp, sc.ioErr()
}

// timeEntryBeforeClip returns the last time index entry before the clip point. It confirms the entry, and checks that
// the index continues past that point or ends with the largest timestamp.
func (s *RemoteSegment) timeEntryBeforeClip() (index.TimeEntry, error) {
	trusted := s.trusts(compared)
	times := s.files().times
	e, ok, err := times.Before(s.meta.Next)
	if err != nil || trusted {
		return e, err
	}
	if ok {
		if err := s.confirmTimeEntry(e); err != nil || e.Timestamp == s.meta.LargestTimestamp {
			return e, err
		}
	}
	next, ok, err := times.After(e.Timestamp)
	if err != nil {
		return e, err
	}
	if !ok || next.Offset < s.meta.Next {
		return e, s.rebuildAndRestart("the time index does not reach the largest timestamp")
	}
	return e, s.confirmTimeEntry(next)
}
