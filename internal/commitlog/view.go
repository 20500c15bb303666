package commitlog

import (
	"errors"

	"tidemark/internal/segment"
)

// view is what readers see: an immutable list of segments, in order, at least one, and where the log ends.
type view struct {
	segments   []*segment.Segment
	end        int64  // log end offset
	endPos     int64  // bytes of batches in the last segment
	generation uint64 // counts the truncations: a reader that sees it change starts over
}

func (v *view) active() *segment.Segment { return v.segments[len(v.segments)-1] }

// floor is the index of the last segment whose base is not above offset; -1 when there is none.
func (v *view) floor(offset int64) int {
	lo, hi := 0, len(v.segments)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if v.segments[mid].BaseOffset() <= offset {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}

// endOf is the length of segment i in bytes.
func (v *view) endOf(i int) (int64, error) {
	if i == len(v.segments)-1 {
		return v.endPos, nil
	}
	return v.segments[i].Size()
}

// errGone means that a segment of a view is no longer there: a newer view tells why.
var errGone = errors.New("segment is gone")

// acquire takes a reference on a segment of view v. It returns false if the segment is gone or the view is out of date.
//
// The order matters. A truncation first publishes its view and then cuts the file in place if no reader holds it. A
// reader first takes its reference and then checks the view, so at least one of the two sees the other. Without the
// check, the reader would scan up to an end that no longer exists and record the missing bytes as damage.
func (r *Reader) acquire(v *view, s *segment.Segment) bool {
	if !s.Acquire() {
		return false
	}
	if r.view.Load().generation != v.generation {
		s.Release()
		return false
	}
	return true
}

// release gives the references up that unflushed took.
func release(segments []*segment.Segment) {
	for _, s := range segments {
		s.Release()
	}
}

// outdated reports whether an answer from a view must not be used, and the look-up made again: the log was truncated
// meanwhile, or a segment was deleted under it.
func (r *Reader) outdated(v *view, err error) bool {
	if err != nil { // a truncation in progress may be the cause, so wait for its final view
		r.truncateMu.Lock()
		defer r.truncateMu.Unlock()
	}
	now := r.view.Load()
	return now.generation != v.generation || err != nil && now.segments[0] != v.segments[0]
}

// closedError is what errGone means when the view has not changed.
func closedError(err error) error {
	if errors.Is(err, errGone) {
		return ErrClosed
	}
	return err
}

// segmentsNow are the segments of the view, or those that Open has come to know.
func (r *Reader) currentSegments() []*segment.Segment {
	if v := r.view.Load(); v != nil {
		return v.segments
	}
	return r.opening.segments
}
