package logview

import (
	"errors"

	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// TraceOffset returns the path to the first batch of a read at offset, or false if no batch ends at or after offset. It
// repeats the search of a read to count the steps, so that ordinary reads need not count them.
func TraceOffset(log *Snapshot, offset int64) (Trace, bool, error) {
	for i := max(log.Floor(offset), 0); i < len(log.Segments); i++ {
		s := log.Segments[i]
		end, err := log.EndOf(i)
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
