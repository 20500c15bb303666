package commitlog

import (
	"errors"
	"io/fs"
	"math"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// abortedForRead returns the aborted transactions for a read that starts at offset and ends at pos in segment i.
//
// As in Kafka, the upper bound comes from the offset index, so the list may include transactions after the data.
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

// collectAborted returns the aborted transactions that overlap [from, to) and end in one of the segments. The first
// segment must contain from.
func (r *Reader) collectAborted(segments []*segment.Segment, from, to int64) ([]index.AbortedTxn, error) {
	out := []index.AbortedTxn{}
	for n, s := range segments {
		if n > 0 && s.BaseOffset() >= to && !s.TxnsReady() && r.oldestOpenTxn(s) >= to {
			break // every transaction in the range has ended, so the indexes of this segment need no check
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

// oldestOpenTxn returns the first offset of the oldest transaction that was open at the start of s: math.MaxInt64 if
// none was, or -1 if that is unknown. The first call for a segment reads its producer snapshot, which spares a fetch
// the check of every later transaction index.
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

// abortedIn replays the batches of s and returns the aborted transactions that end in it. A segment calls it to rebuild
// its transaction index. The replay runs on an overlay, so the snapshots on disk stay as they are.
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
			return nil, ErrChanged // a truncation removed s and may still be cutting the active segment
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
