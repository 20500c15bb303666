package commitlog

import (
	"errors"
	"io/fs"
	"math"

	"tidemark/internal/index"
	"tidemark/internal/producerstate"
	"tidemark/internal/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// aborted collects the aborted transactions for a read that starts at offset and ends at the position pos of
// segment i.
//
// Kafka: the upper bound is taken from the offset index, so the list may hold transactions behind the data returned.
func (r *Reader) abortedForRead(v *view, i int, offset, pos int64) ([]index.AbortedTxn, error) {
	upper, ok, err := v.segments[i].UpperBound(pos)
	if err != nil {
		return nil, err
	}
	if !ok {
		upper = v.end
		if i+1 < len(v.segments) {
			upper = v.segments[i+1].BaseOffset()
		}
	}
	return r.collectAborted(v.segments[i:], offset, upper)
}

// collectAborted lists the aborted transactions that touch [from, to) and end in one of these segments, the first of
// which holds from.
func (r *Reader) collectAborted(segments []*segment.Segment, from, to int64) ([]index.AbortedTxn, error) {
	out := []index.AbortedTxn{}
	for n, s := range segments {
		if n > 0 && s.BaseOffset() >= to && !s.TxnsReady() && r.oldestOpenTxn(s) >= to {
			break // no transaction of the data is open here, so that its end need not be looked for
		}
		txns, done, err := s.CollectAborted(from, to)
		if err != nil {
			return nil, err
		}
		out = append(out, txns...)
		if done {
			break
		}
	}
	return out, nil
}

// openedBefore is the first offset of the oldest transaction that was open at the start of a segment, told by the
// producer snapshot there: math.MaxInt64 when there was none, -1 when that is not known.
func (r *Reader) oldestOpenTxn(s *segment.Segment) int64 {
	if first, known := s.OpenTxn(); known {
		return first
	}
	first := int64(-1)
	data, err := vfs.ReadFile(r.o.FS, r.path(producerstate.SnapshotName(s.BaseOffset())))
	if err == nil {
		var entries []producerstate.Entry
		if entries, err = producerstate.DecodeSnapshot(data); err == nil {
			first = math.MaxInt64
			for _, e := range entries {
				if e.CurrentTxnFirstOffset >= 0 {
					first = min(first, e.CurrentTxnFirstOffset)
				}
			}
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.o.Logger.Warn("a producer snapshot cannot be read", "segment", s.BaseOffset(), "error", err)
	}
	s.SetOpenTxn(first)
	return first
}

// abortedIn replays the batches of a segment, which each goes through, and returns the aborted transactions that end
// there. Nothing on disk is changed.
func (r *Reader) abortedIn(s *segment.Segment, each func(segment.Each) error) ([]index.AbortedTxn, error) {
	found, err := r.list()
	if err != nil {
		return nil, err
	}
	before, err := r.acquireBefore(s)
	if err != nil {
		return nil, err
	}
	defer release(before)
	replay := replayer{log: r, producers: r.newProducers(vfs.Overlay(r.o.FS), found.snapshots)}
	if err := replay.load(before, 0, s.BaseOffset()); err != nil {
		return nil, err
	}
	var out []index.AbortedTxn
	err = each(func(h record.Header, entry func() ([]byte, error)) error {
		if h.Magic < 2 {
			return nil
		}
		return replay.batch(h, entry, func(t index.AbortedTxn) error {
			out = append(out, t)
			return nil
		})
	})
	return out, err
}

// acquireBefore takes a reference on each segment that precedes s. Like acquire, it checks the view afterwards.
func (r *Reader) acquireBefore(s *segment.Segment) ([]*segment.Segment, error) {
	for {
		v := r.view.Load() // nil while the log is being opened
		if v != nil && s.BaseOffset() > v.active().BaseOffset() {
			return nil, errGone // a truncation removed s and may still be cutting the active segment
		}
		var before []*segment.Segment
		for _, one := range r.currentSegments() {
			if one.BaseOffset() < s.BaseOffset() && one.Acquire() {
				before = append(before, one)
			}
		}
		if v == nil || r.view.Load().generation == v.generation {
			return before, nil
		}
		release(before)
	}
}
