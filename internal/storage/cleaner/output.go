package cleaner

import (
	"errors"
	"math"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// segmentWriter writes the retained batches of a group of segments to one replacement segment, or to several if one
// overflows.
type segmentWriter struct {
	log         *commitlog.Log
	bufferBytes int // size of the write buffer
	done        []*segment.Segment
	current     *segment.Segment
	buf         []byte
	batches     []segment.Batch // the batches in buf
	written     int64           // total bytes written to all segments
}

// open starts a segment. It returns errors from commitlog.Log.NewReplacement.
func (w *segmentWriter) open(base int64) error {
	s, err := w.log.NewReplacement(base)
	if err == nil {
		w.current = s
	}
	return err
}

// add appends one magic-2 batch from the filter.
func (w *segmentWriter) add(batch []byte) error {
	h, err := record.ParseHeader(batch)
	if err != nil {
		return err
	}
	size, err := w.current.Size()
	if err != nil {
		return err
	}
	pos := size + int64(len(w.buf))
	if !w.current.CanHold(h.LastOffset) || pos+int64(len(batch)) > math.MaxInt32 {
		if err := w.finish(); err != nil {
			return err
		}
		if err := w.open(h.BaseOffset); err != nil {
			return err
		}
		pos = 0
	}
	w.buf = append(w.buf, batch...)
	w.batches = append(w.batches, segment.BatchOf(h, pos))
	if len(w.buf) >= w.bufferBytes {
		return w.flush()
	}
	return nil
}

// flush writes the buffer. A full index is not an error, because lookups scan the part that it does not cover.
func (w *segmentWriter) flush() error {
	if len(w.batches) == 0 {
		return nil
	}
	if _, err := w.current.Write(w.buf, w.batches[0].MaxTimestamp); err != nil {
		return err
	}
	if err := w.current.Index(w.batches...); err != nil && !errors.Is(err, index.ErrFull) {
		return err
	}
	w.written += int64(len(w.buf))
	w.buf, w.batches = w.buf[:0], w.batches[:0]
	return nil
}

func (w *segmentWriter) finish() error {
	if err := w.flush(); err != nil {
		return err
	}
	if err := w.current.Finish(); err != nil {
		return err
	}
	w.done, w.current = append(w.done, w.current), nil
	return nil
}

// setTime sets the modification time of the segments, in whole milliseconds.
func (w *segmentWriter) setTime(t time.Time) error {
	for _, s := range w.done {
		if err := s.SetLastModified(time.UnixMilli(t.UnixMilli())); err != nil {
			return err
		}
	}
	return nil
}

// discard removes the segments.
func (w *segmentWriter) discard() {
	if w.current != nil {
		w.done, w.current = append(w.done, w.current), nil
	}
	for _, s := range w.done {
		s.Discard()
	}
	w.done = nil
}
