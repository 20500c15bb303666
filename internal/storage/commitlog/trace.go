package commitlog

import (
	"errors"

	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// Trace records the path of one lookup. The lookup overwrites it, so the zero value is ready for use.
type Trace struct {
	SegmentsConsidered int   // segments whose largest timestamp was compared
	SegmentsSearched   int   // segments whose indexes and log were read
	SegmentBase        int64 // base offset of the last segment searched, or -1
	Remote             bool  // the last segment searched is remote
	segment.Trace
}

func (t *Trace) reset() {
	*t = Trace{SegmentBase: -1}
	t.TimeEntry.Timestamp, t.TimeEntry.Offset, t.OffsetEntry.Offset = -1, -1, -1
}

// TraceOffset returns the path to the first batch of a read at offset, or false if no batch ends at or after offset. It
// repeats the search of [Reader.Read] to count the steps, so that ordinary reads need not count them.
func (r *Reader) TraceOffset(offset int64) (Trace, bool, error) {
	v := r.view.Load()
	for i := max(v.floor(offset), 0); i < len(v.segments); i++ {
		s := v.segments[i]
		end, err := v.endOf(i)
		if err != nil {
			return Trace{}, false, err
		}
		found, ok, err := s.Find(offset, end)
		if err != nil && !errors.As(err, new(*record.CorruptError)) {
			return Trace{}, false, err
		}
		if ok {
			t, err := traceIn(s, offset, found)
			return t, err == nil, err
		}
	}
	return Trace{}, false, nil
}

func traceIn(s *segment.Segment, offset int64, found segment.Location) (Trace, error) {
	t := Trace{SegmentsSearched: 1, SegmentBase: s.BaseOffset(), Remote: s.CachedInfo().Remote}
	e, err := s.TraceEntry(offset)
	if err != nil {
		return t, err
	}
	t.OffsetEntry = e
	sc := record.NewScanner(s.Log(), e.Pos, found.Pos+found.SizeBytes)
	for sc.Next() {
		t.BatchesScanned++
		if sc.Pos() >= found.Pos {
			break
		}
	}
	t.BytesScanned = sc.BytesRead()
	return t, sc.Err()
}
