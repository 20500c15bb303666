package segment

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"tidemark/internal/storage/batchlog"
)

// errReplaced keeps the readers of a replaced segment from using or rebuilding the indexes of the new segment.
var errReplaced = errors.New("the segment was replaced by a truncation")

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
// active. It needs no free space. If a reader may still use the bytes after pos, call [Segment.Replace] instead.
func (s *Segment) Truncate(offset, pos int64) (*Writer, error) {
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	return s.continueAt(logEnd{pos, offset}, func() error { return s.TruncateTail(pos) })
}

// continueAt truncates the indexes, calls truncateLog, and makes the segment active. It rebuilds an index that turns
// out to be bad. The caller holds checkMu, or is the segment's only user.
func (s *Segment) continueAt(end logEnd, truncateLog func() error) (*Writer, error) {
	defer s.flush.dirty.Store(true)
	s.mu.Lock()
	f, active := s.files(), s.isActive()
	s.current.update(func(f *fileSet) {
		if f.seal = sealAbsent; !active || end.pos < f.inherited.pos {
			f.inherited.pos = end.pos
		}
	})
	problem, err := asProblem(cmp.Or(f.offsets.Truncate(end.next), f.times.Truncate(end.next), s.growIndexes()))
	txnProblem, txnErr := asProblem(s.truncateTxns(end.next))
	largest, _ := s.cachedLargest() // an upper bound until recomputeLargest
	w := s.newWriter(end, largest)
	s.mu.Unlock()
	if err := cmp.Or(err, txnErr); err != nil {
		return nil, fmt.Errorf("truncate segment %020d: %w", s.base, err)
	}
	if err := truncateLog(); err != nil {
		return nil, err
	}
	if s.limit.Store(0); problem == "" {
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
	sc, err := s.trySeek(lastEntry, size, scanOptions{})
	if err != nil {
		return err
	}
	sc.close()
	largest, ok, err := s.files().times.Last()
	if err != nil {
		return err
	}
	if sc, err = s.trySeek(largest.Offset, size, scanOptions{}); err != nil {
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

// Replace truncates a segment that readers still hold. A fetch may be sending the bytes after pos, so they must not
// change. Replace therefore copies the first pos bytes into a new file of the same name, and returns the writer of a
// new segment. It does not wait for checks of the old one, which the caller releases.
//
// Readers keep the old .log file, but the indexes pass to the new segment. A lookup in the old segment may fail or be
// wrong from now on, and must be repeated in the new one.
func (s *Segment) Replace(offset, pos int64) (*Writer, error) {
	s.summary.beginChange(s, pos)
	fresh, err := s.handOver(pos)
	if err != nil {
		return nil, fmt.Errorf("truncate segment %020d: %w", s.base, err)
	}
	s.passSummary(fresh)
	return fresh.continueAt(logEnd{pos, offset}, func() error {
		fresh.dropCorruption(pos)
		fresh.summary.truncate(fresh, pos)
		return nil
	})
}

// handOver puts a copy of the first size bytes in the place of the log. It returns a segment that has this copy, the
// indexes and the results of all checks.
func (s *Segment) handOver(size int64) (*Segment, error) {
	name := s.LogName()
	if err := s.copyLog(name+TemporarySuffix, 0, size); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.files()
	if _, err := old.log.Acquire(); err != nil { // the file is about to be unlinked, so it could not be reopened
		return nil, err
	}
	if err := s.env.Files.FS().Rename(name+TemporarySuffix, name); err != nil {
		old.log.Release()
		return nil, err
	}
	s.current.update(func(f *fileSet) {
		s.backend.addHandles(f)
		f.log, f.status = old.log, replaced
		f.offsets.Retire(errReplaced)
		f.times.Retire(errReplaced)
		f.txns.Retire(errReplaced)
	})
	fresh := newSegment(s.env, s.base, s.cfg, fileSet{log: s.env.Files.File(name, os.O_RDWR), indexSet: old.indexSet})
	fresh.names.setSuffix("")
	fresh.size.Store(size)
	fresh.tail.Store(s.tail.Load()) // until continueAt
	fresh.content.value.Store(s.content.load())
	return fresh, nil
}
