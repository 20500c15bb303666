package commitlog

import "tidemark/internal/storage/segment"

// Stretch is a range of consecutive batches in one segment.
type Stretch = segment.Stretch

// EachStretch calls fn, in offset order, for the stretches that may hold a record with a timestamp in [earliest,
// latest] (ms) and an offset in [from, to). They cover all such records but hold others too, so the caller must test
// each record. It stops at the first error from fn.
//
// Only a timestamp summary stores the minimum timestamps needed to rule out later batches. In a segment without one,
// the stretch runs from the first record with a timestamp ≥ earliest to the end of the segment.
//
// It returns [ErrClosed] if a segment is removed during the call.
func (r *Reader) EachStretch(earliest, latest, from, to int64, fn func(Stretch) error) error {
	v := r.view.Load()
	for i := max(v.floor(from), 0); i < len(v.segments) && v.segments[i].BaseOffset() < to; i++ {
		stretches, err := r.stretchesIn(v, i, earliest, latest)
		if err != nil {
			return closedError(err)
		}
		for _, one := range stretches {
			if one.To <= from || one.From >= to {
				continue
			}
			if err := fn(one); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *Reader) stretchesIn(v *logView, i int, earliest, latest int64) ([]Stretch, error) {
	s := v.segments[i]
	if !r.acquire(v, s) {
		return nil, errGone
	}
	defer s.Release()
	end, err := v.endOf(i)
	if err != nil {
		return nil, err
	}
	next := v.end
	if i+1 < len(v.segments) {
		next = v.segments[i+1].BaseOffset()
	}
	return s.Stretches(earliest, latest, end, next)
}
