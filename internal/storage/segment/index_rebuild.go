package segment

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
)

// These reasons for a rebuild do not indicate a fault, so they are not logged as warnings.
const (
	reasonRolled = "the segment rolled just before an unclean shutdown"
	// An empty offset index is legal if few batches arrived between restarts, because each start resets the count of
	// bytes since the last entry.
	reasonEmpty = "the offset index is empty"
	// Kafka up to 3.9.0 indexes a compacted batch by its last retained record. Such an entry leads a lookup to the right
	// batch, but could survive a truncation that removes the batch.
	reasonRetained = "an older Kafka has indexed a compacted batch by its last record"
)

var errUnstored = errors.New("the rebuilt indexes could not be stored")

// rebuild replaces the offset and time index of the set bad, unless another goroutine has done so already.
func (s *Segment) rebuild(bad *fileSet, reason string) error {
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	if s.files().offsets != bad.offsets {
		return nil
	}
	return s.backend.rebuildLocked(reason)
}

// rebuildLocked verifies every batch and never changes the log. Appends and reads continue meanwhile.
func (s localSegment) rebuildLocked(reason string) error {
	if err := s.mayRebuild(); err != nil {
		return err
	}
	s.env.Metrics.IndexesRebuilt.Add(1)
	level := slog.LevelWarn
	if reason == reasonRolled || reason == reasonEmpty || reason == reasonRetained {
		level = slog.LevelInfo
	}
	s.env.Logger.Log(context.Background(), level, "rebuilding indexes of a segment",
		"segment", s.LogName(), "reason", reason)
	txnProblem, err := s.rebuildOnDisk()
	if needsMemory(err) {
		b := s.newBuilder(memoryIndexes(s.base, s.cfg.MaxIndexBytes))
		b.inMemory = true
		txnProblem, err = s.rebuildWith(b)
	}
	if err != nil {
		return fmt.Errorf("rebuild indexes of segment %020d: %w", s.base, err)
	}
	return s.finishComparison(txnProblem)
}

// StoreIndexes writes the offset and time index, if a rebuild on a full disk has left them in memory. It reads
// the log again, but stops at the first write that fails.
func (s *Segment) StoreIndexes() error {
	if s.current.load().stored(HasIndex) {
		return nil
	}
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	_, err := s.rebuildOnDisk()
	return err
}

func (s *Segment) rebuildOnDisk() (txnProblem string, err error) {
	if err := s.mayStoreIndexes(); err != nil {
		return "", err
	}
	b := s.newDraftBuilder()
	if txnProblem, err = s.rebuildWith(b); err == nil {
		return txnProblem, s.env.Files.FS().SyncDir(s.env.Dir())
	}
	if !b.published {
		b.remove()
	}
	return "", err
}

// newDraftBuilder returns a builder whose files have temporary names.
func (s *Segment) newDraftBuilder() *indexBuilder {
	return s.newBuilder(
		index.OpenOffsetIndex(s.draftOptions(layout.OffsetIndex)), index.OpenTimeIndex(s.draftOptions(layout.TimeIndex)))
}

// remove deletes the files of a draft. The next startup removes them if that fails.
func (b *indexBuilder) remove() {
	_ = b.offsets.Remove()
	_ = b.times.Remove()
}

// rebuildWith fills the builder's indexes and publishes them. It checks the transaction index in the same pass, and
// returns its problem or "".
func (s *Segment) rebuildWith(b *indexBuilder) (txnProblem string, err error) {
	appended, err := s.startBacklog()
	if err != nil {
		return "", err
	}
	defer s.stopBacklog()
	end := appended.from
	txns, err := s.startTxnCheck()
	if err = cmp.Or(err, b.reset()); err != nil {
		return "", err
	}
	draft := s.draftSummary(end.pos)
	b.summary = draft
	err = s.scanForRebuild(end, func(sc *scanner) error {
		return cmp.Or(b.add(BatchOf(sc.Header(), sc.Pos())), txns.batch(sc))
	})
	if err == nil {
		err = b.sync(end.next == batchlog.NoLimit)
	}
	if err != nil {
		return "", err
	}
	b.summary = nil // adoptSummary adds the later batches
	if err := s.installIndexes(b, appended); err != nil {
		return "", err
	}
	if draft != nil {
		err = s.adoptSummary(draft, end.pos)
	}
	return txns.problem, err
}

// scanForRebuild verifies the log up to end, and calls fn for each good batch. It uses no index.
//
// A bad tail of the last segment may be the result of a crash, and is left to recovery. In an earlier segment it is
// recorded if offsets are missing, because one of them may be a marker. An unreadable tail is recorded too, so that
// [Segment.RetryUnreadable] completes the indexes if the failure was temporary.
func (s *Segment) scanForRebuild(end logEnd, fn func(*scanner) error) error {
	cold := s.coldPagesOfCheck()
	defer cold.Release()
	o := scanOptions{checksums: true, gaps: true, noIndex: true, mayBeTorn: true, skipCorruption: true}
	sc := s.scan(0, end.pos, o)
	defer sc.close()
	for sc.next() {
		cold.ReleaseBefore(sc.Pos())
		if sc.Header().LastOffset >= end.next { // its entry would put those of later appends out of order
			sc.rejectBeyond(end.next)
		} else if err := fn(&sc); err != nil {
			return err
		}
	}
	if sc.Err() == nil {
		s.setVerified()
	}
	bad := Corruption{Pos: sc.End(), End: end.pos, Err: batchlog.AsCorruption(sc.Err())}
	bad.From, _ = sc.NextOffset()
	bad.To = min(end.next, cmp.Or(s.limit.Load(), batchlog.NoLimit))
	lacksOffsets := end.next == batchlog.NoLimit && bad.From < bad.To
	if bad.Err != nil && bad.To != batchlog.NoLimit && (lacksOffsets || s.unreadable(bad.Pos, bad.End)) {
		s.recordCorruption(bad)
	}
	return sc.ioErr()
}

// installIndexes adds the batches that were appended during a rebuild, and puts the new indexes in the place of the old
// ones. Each file is valid by itself, so a crash may leave any mixture of old and new files.
func (s *Segment) installIndexes(b *indexBuilder, appended *backlog) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A segment that may not touch its directory can still use indexes in memory.
	denied := s.mayStoreIndexes()
	if denied != nil && !(b.inMemory && needsMemory(denied)) {
		return denied
	}
	if err := s.catchUpLocked(b, appended); err != nil {
		return err
	}
	defer s.flush.dirty.Store(true)
	old := s.files()
	s.publishIndexes(b, HasIndex|HasTime)
	old.offsets.Retire(errSuperseded)
	old.times.Retire(errSuperseded)
	if denied != nil {
		return nil
	}
	if b.inMemory {
		return s.removeOutdatedIndexes()
	}
	return s.renameDrafts(b)
}

// removeOutdatedIndexes is for indexes that stay in memory. Kafka would trust the outdated files, but it rebuilds
// missing ones.
func (s *Segment) removeOutdatedIndexes() error {
	fsys := s.env.Files.FS()
	return cmp.Or(
		ignoreMissing(fsys.Remove(s.path(layout.OffsetIndex))), ignoreMissing(fsys.Remove(s.path(layout.TimeIndex))))
}

// renameDrafts gives the indexes of a builder their ordinary names.
func (s *Segment) renameDrafts(b *indexBuilder) error {
	offsets := s.path(layout.OffsetIndex)
	times := s.path(layout.TimeIndex)
	if err := cmp.Or(b.offsets.RenameExisting(offsets), b.times.RenameExisting(times)); err != nil {
		return err
	}
	s.current.update(func(f *fileSet) { f.unstored &^= HasIndex | HasTime })
	return cmp.Or(b.offsets.Close(), b.times.Close()) // errors of these descriptors would have the temporary names
}

// catchUpLocked adds the batches that were appended during a rebuild to the new indexes. The caller holds mu.
func (s *Segment) catchUpLocked(b *indexBuilder, appended *backlog) error {
	if !b.inMemory { // the directory may have moved
		b.offsets.SetName(s.env.join(filepath.Base(b.offsets.Name())))
		b.times.SetName(s.env.join(filepath.Base(b.times.Name())))
	}
	for _, batch := range appended.batches {
		if err := b.add(batch); err != nil {
			return err
		}
	}
	t := s.tail.Load()
	if t == nil {
		return b.sync(true) // does I/O only if the segment has rolled during the rebuild
	}
	t.sinceEntry = t.end.pos - b.lastPos
	return b.write(false)
}

// publishIndexes makes the builder's indexes those of the segment. unstored lists the ones that are not in the
// segment's files yet.
func (s *Segment) publishIndexes(b *indexBuilder, unstored PresentFiles) {
	s.setLargest(b.largest)
	s.current.update(func(f *fileSet) {
		f.offsets = b.offsets
		f.times = b.times
		f.present |= HasIndex | HasTime
		f.unstored |= unstored
		f.level = compared
		f.seal = sealAbsent
		f.corruptionAtBuild = s.content.load().corruptionCount
	})
	b.published = true
}

// corruptSinceBuild reports whether the indexes may still describe batches that have turned out to be corrupt.
func (s *Segment) corruptSinceBuild(f *fileSet) bool {
	return f.corruptionAtBuild < s.content.load().corruptionCount
}
