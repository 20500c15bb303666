package segment

import (
	"cmp"
	"fmt"

	"tidemark/internal/storage/format/batchlog"
)

// TruncationPosition returns the position at which to truncate so that the log ends below offset. That is the start of
// the first batch that reaches offset, the start of the corruption in which offset was lost, or else end.
func (s *Segment) TruncationPosition(offset, end int64) (int64, error) {
	if err := s.ensureUsable(); err != nil { // a truncation relies on the time index too
		return 0, err
	}
	at, found, err := s.Find(offset, end)
	if found && err == nil {
		for _, d := range s.knownCorruption() {
			if d.From >= offset && d.Pos < at.Pos { // drop a corrupt range without offsets too, or the log would end in it
				return d.Pos, nil
			}
		}
		return at.Pos, nil
	}
	if c := batchlog.AsCorruption(err); c != nil && c.Pos >= 0 {
		return c.Pos, nil
	}
	return end, err
}

// Truncate truncates the log at pos, which [Segment.TruncationPosition] returned for offset, and makes the segment
// active. It needs no free space, and rebuilds an index that turns out to be bad. If the segment has readers, truncate
// the result of [Segment.Replace] instead.
func (s *Segment) Truncate(offset, pos int64) (*Writer, error) {
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	end := logEnd{pos, offset}
	defer s.flush.dirty.Store(true)
	s.mu.Lock()
	f := s.files()
	active := s.isActive()
	s.current.update(func(f *fileSet) {
		f.seal = sealAbsent
		if !active || end.pos < f.inherited.pos {
			f.inherited.pos = end.pos
		}
	})
	// A bad index does not stop the truncation. It is rebuilt below, from the shortened log.
	problem, err := asProblem(cmp.Or(f.offsets.Truncate(end.next), f.times.Truncate(end.next), s.growIndexes()))
	txnProblem, txnErr := asProblem(s.truncateTxns(end.next))
	largest, _ := s.cachedLargest() // an upper bound until recomputeLargest
	w := s.newWriter(end, largest)
	s.mu.Unlock()
	if err := cmp.Or(err, txnErr); err != nil {
		return nil, fmt.Errorf("truncate segment %020d: %w", s.base, err)
	}
	if err := s.truncateTail(pos); err != nil {
		return nil, err
	}
	s.limit.Store(0)
	if problem == "" {
		err = s.recomputeLargest(end.pos)
	}
	if err != nil || problem != "" {
		err = s.rebuildAfter(problem, err)
	}
	if err != nil || txnProblem == "" {
		return w, err
	}
	if err := s.rebuildTxns(txnProblem); err != nil {
		return w, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return w, s.truncateTxns(end.next) // the rebuild keeps a file that has become readable again
}

// recomputeLargest finds the largest timestamp after a truncation, from the last time index entry and the batches after
// it. It confirms the last entry of both indexes, because the entries of new batches must follow them.
func (s *Segment) recomputeLargest(size int64) error {
	sc, err := s.trySeek(lastEntry, size, scanOptions{skipCorruption: true})
	if err != nil {
		return err
	}
	sc.close()
	largest, ok, err := s.files().times.Last()
	if err != nil {
		return err
	}
	if sc, err = s.trySeek(largest.Offset, size, scanOptions{skipCorruption: true}); err != nil {
		return err
	}
	defer sc.close()
	if ok && (!sc.advanceTo(largest.Offset) || sc.Header().MaxTimestamp != largest.Timestamp) {
		return cmp.Or[error](sc.ioErr(), mismatchError(wrongTimeEntry(largest)))
	}
	for sc.next() {
		largest = larger(largest, sc.Header().MaxTimestamp, sc.Header().LastOffset)
	}
	if err := sc.ioErr(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setLargest(largest)
	return nil
}
