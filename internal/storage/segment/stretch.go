package segment

import "math"

// Stretch is a run of whole batches in one segment's log.
type Stretch struct {
	Segment  int64 // the base offset
	Pos, End int64 // a batch begins at Pos, and none begins before End and reaches past it
	From, To int64 // the batches have offsets in [From, To)
}

// Stretches returns the parts of the first end bytes that can hold a record with a timestamp in [earliest, latest], in
// the order of the log. next is the offset after the segment.
func (s *Segment) Stretches(earliest, _, end, next int64) ([]Stretch, error) {
	if earliest < 0 { // Kafka's time index leaves such timestamps out
		return []Stretch{{Segment: s.base, End: end, From: s.base, To: next}}, nil
	}
	first, ok, err := s.OffsetForTime(earliest, math.MinInt64, end, nil)
	if err != nil || !ok {
		return nil, err
	}
	at, ok, err := s.Find(first.Offset, end)
	if err != nil || !ok {
		return nil, err
	}
	return []Stretch{{Segment: s.base, Pos: at.Pos, End: end, From: first.Offset, To: next}}, nil
}
