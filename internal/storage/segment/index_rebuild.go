package segment

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/summary"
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

// isBadIndex reports whether err means that an index is corrupt, missing or unreadable, which a rebuild fixes.
func isBadIndex(err error) bool {
	return errors.As(err, new(*index.CorruptError)) || errors.Is(err, fs.ErrNotExist) || isUnreadable(err)
}

// rebuild writes the offset and time index from scratch, and marks them as fully trusted. It verifies every
// batch and never changes the log. Appends wait meanwhile.
func (s *Segment) rebuild(reason string) error {
	known := s.corruption.count.Load()
	s.check.mu.Lock()
	defer s.check.mu.Unlock()
	if s.trusts(compared) && s.check.corruptionAtBuild >= known { // another goroutine rebuilt them while this one waited
		return nil
	}
	return s.backend.rebuildLocked(reason)
}

// forceRebuild is like rebuild, but also rebuilds trusted indexes.
func (s *Segment) forceRebuild(reason string) error {
	s.check.mu.Lock()
	defer s.check.mu.Unlock()
	s.check.sealed.Store(false)
	return s.backend.rebuildLocked(reason)
}

// searchIndex returns search(key). If the index has an unreadable sector, it rebuilds the indexes and searches again.
func searchIndex[E any](s *Segment, search func(int64) (E, bool, error), key int64) (E, bool, error) {
	e, ok, err := search(key)
	if err == nil || !isUnreadable(err) {
		return e, ok, err
	}
	if err := s.forceRebuild(err.Error()); err != nil {
		return e, false, err
	}
	return search(key)
}

func (s localSegment) rebuildLocked(reason string) error {
	if s.disk.replaced.Load() {
		return errReplaced
	}
	s.env.Metrics.IndexesRebuilt.Add(1)
	level := slog.LevelWarn
	if reason == reasonRolled || reason == reasonEmpty || reason == reasonRetained {
		level = slog.LevelInfo
	}
	s.env.Logger.Log(context.Background(), level, "rebuilding indexes of a segment",
		"segment", s.LogName(), "reason", reason)
	txnProblem, err := s.rebuildIndexes()
	if err != nil {
		return fmt.Errorf("rebuild indexes of segment %020d: %w", s.base, err)
	}
	return s.finishComparison(txnProblem)
}

// rebuildIndexes also checks the transaction index in the same pass, and returns its problem or "".
func (s *Segment) rebuildIndexes() (txnProblem string, err error) {
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	size, err := s.indexedSizeLocked()
	if err != nil {
		return "", err
	}
	txns, err := s.startTxnCheck()
	if err != nil {
		return "", err
	}
	defer s.flush.dirty.Store(true)
	b, err := s.startBuild()
	if err != nil {
		return "", err
	}
	b.summary = s.draftSummary(size)
	sc := s.scan(0, size, scanOptions{checksums: true, gaps: true, noIndex: true, mayBeTorn: true})
	defer sc.close()
	for sc.next() {
		if err := b.add(BatchOf(sc.Header(), sc.Pos())); err != nil {
			return "", err
		}
		if err := txns.batch(&sc); err != nil {
			return "", err
		}
	}
	if err := sc.ioErr(); err != nil {
		return "", err
	}
	s.check.corruptionAtBuild = s.corruption.count.Load()
	s.setVerified(0, sc.End())
	if b.summary != nil {
		if err := s.adoptSummary(b.summary, size); err != nil {
			return "", err
		}
	}
	if s.active.Load() {
		s.writer.sinceEntry = size - b.lastPos
		s.setLargest(b.largest)
		return txns.problem, b.f.writeBuffered()
	}
	return txns.problem, b.finish()
}

// corruptSinceBuild reports whether the indexes may still describe batches that have turned out to be corrupt.
func (s *Segment) corruptSinceBuild() bool {
	known := s.corruption.count.Load()
	if known == 0 {
		return false
	}
	s.check.mu.Lock()
	defer s.check.mu.Unlock()
	return s.check.corruptionAtBuild < known
}

// indexBuilder writes the offset and time index from the batches of the log.
type indexBuilder struct {
	s        *Segment
	f        *files
	interval int64 // bytes of log between two entries
	largest  index.TimeEntry
	lastPos  int64            // position of the last batch that got an entry
	full     bool             // an index has no room for more entries
	summary  *summary.Summary // optional timestamp summary to build in the same pass
}

// startBuild empties both indexes. The caller holds check.mu and writer.mu.
func (s *Segment) startBuild() (*indexBuilder, error) {
	f := s.files()
	s.setPresent(HasIndex | HasTime)
	if err := f.offsets.Reset(); err != nil {
		return nil, err
	}
	if err := f.times.Reset(); err != nil {
		return nil, err
	}
	return &indexBuilder{s: s, f: f, interval: s.cfg.IndexIntervalBytes, largest: s.noLargest()}, nil
}

// add indexes the next batch. If its offset is too far from the base offset, it gets no entry and lookups scan for it.
func (b *indexBuilder) add(batch Batch) error {
	b.largest = larger(b.largest, batch.MaxTimestamp, batch.LastOffset)
	if b.summary != nil {
		b.summary.Add(batch.Batch)
	}
	if batch.Pos-b.lastPos <= b.interval || b.full || !b.s.CanHold(batch.LastOffset) {
		return nil
	}
	err := b.f.offsets.Buffer(batch.LastOffset, batch.Pos)
	if err == nil {
		_, err = b.f.times.Buffer(b.largest.Timestamp, b.largest.Offset, false)
		b.lastPos = batch.Pos
	}
	if errors.Is(err, index.ErrFull) { // segment.index.bytes was lowered since; lookups scan the rest
		b.full, err = true, nil
	}
	return err
}

// finish leaves the indexes as [Segment.Finish] does.
func (b *indexBuilder) finish() error {
	if b.s.CanHold(b.largest.Offset) {
		_, err := b.f.times.Append(b.largest.Timestamp, b.largest.Offset, true)
		if err != nil && !errors.Is(err, index.ErrFull) {
			return err
		}
	}
	if err := b.f.offsets.Trim(); err != nil {
		return err
	}
	if err := b.f.times.Trim(); err != nil {
		return err
	}
	b.s.setLargest(b.largest)
	return nil
}
