package segment

import (
	"errors"
	"path/filepath"
	"slices"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/vfs"
)

// AppendAborted records an aborted transaction whose marker lies in this segment. Only the writer calls it, or the
// callback of a recovery. The marker is already in the log, so a full disk is not an error: the entry stays in memory,
// visible to readers, and is written later.
func (s *Segment) AppendAborted(txn index.AbortedTxn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.flush.dirty.Store(true)
	if t := s.tail.Load(); t != nil && t.backlog != nil {
		t.backlog.aborted = append(t.backlog.aborted, txn)
	}
	s.setPresent(HasTxn)
	if f := s.files(); len(f.unwritten) == 0 && f.stored(HasTxn) {
		if err := s.appendTxnLocked(f.txns, txn); !vfs.IsFull(err) {
			return err
		}
	}
	s.current.update(func(f *fileSet) { f.unwritten = withTxns(f.unwritten, txn) })
	if err := s.storeUnwrittenLocked(); !vfs.IsFull(err) {
		return err
	}
	return nil
}

// appendTxnLocked ignores an entry that a rebuild has added already, because it found the marker in the log first.
func (s *Segment) appendTxnLocked(txns *index.TxnIndex, txn index.AbortedTxn) error {
	err := txns.Append(txn)
	if order, ok := errors.AsType[*index.OrderError](err); ok {
		if end, _ := s.writtenEnd(); order.Got == order.Last || order.Last < end.next {
			return nil
		}
	}
	return err
}

// withTxns appends the later entries to txns, except for those that are not above its last marker. It does not change
// txns.
func withTxns(txns []index.AbortedTxn, later ...index.AbortedTxn) []index.AbortedTxn {
	for len(txns) > 0 && len(later) > 0 && later[0].LastOffset <= txns[len(txns)-1].LastOffset {
		later = later[1:]
	}
	return append(slices.Clip(txns), later...)
}

// txnsBelow returns the entries whose markers are below an offset.
func txnsBelow(txns []index.AbortedTxn, offset int64) []index.AbortedTxn {
	return slices.DeleteFunc(slices.Clone(txns), func(t index.AbortedTxn) bool { return t.LastOffset >= offset })
}

// storeUnwrittenLocked moves the entries in memory to the file. The caller holds mu.
func (s *Segment) storeUnwrittenLocked() error {
	f := s.files()
	if !f.stored(HasTxn) {
		draft, err := s.draftTxns(f.unwritten)
		if err != nil {
			return err
		}
		return s.installTxnsLocked(draft, f.unwritten)
	}
	for _, txn := range f.unwritten {
		if err := s.appendTxnLocked(f.txns, txn); err != nil {
			return err
		}
		s.current.update(func(f *fileSet) { f.unwritten = f.unwritten[1:] })
	}
	return nil
}

// truncateTxns drops the entries from an offset on.
func (s *Segment) truncateTxns(offset int64) error {
	if !s.has(HasTxn) {
		return nil
	}
	s.current.update(func(f *fileSet) { f.unwritten = txnsBelow(f.unwritten, offset) })
	if f := s.files(); f.stored(HasTxn) {
		return f.txns.Truncate(offset)
	}
	return nil
}

// resetTxns empties the index in place.
func (s *Segment) resetTxns() error {
	if !s.has(HasTxn) {
		return nil
	}
	s.files().txns.Retire(errSuperseded)
	txns := index.OpenTxnIndex(s.indexOptions(s.path(layout.TxnIndex), false))
	s.current.update(func(f *fileSet) {
		f.txns = txns
		f.unwritten = nil
		f.unstored &^= HasTxn
	})
	return txns.Reset()
}

// draftTxns returns a durable index under a temporary name.
func (s *Segment) draftTxns(txns []index.AbortedTxn) (*index.TxnIndex, error) {
	if err := s.mayStoreIndexes(); err != nil {
		return nil, err
	}
	return index.CreateTxnIndex(s.draftOptions(layout.TxnIndex), txns)
}

// keepTxnsInMemory publishes entries that take the place of those in the file. The outdated file stays, because a
// missing one would mean that nothing was aborted. The caller holds mu.
func (s *Segment) keepTxnsInMemory(txns []index.AbortedTxn) {
	old := s.files().txns
	s.current.update(func(f *fileSet) {
		f.unwritten = txns
		f.present |= HasTxn
		f.unstored |= HasTxn
		f.seal = sealAbsent
	})
	old.Retire(errSuperseded)
}

// installTxnsLocked replaces the index with a draft that has the entries txns, or else removes the draft. The caller
// holds mu, and syncs the directory.
func (s *Segment) installTxnsLocked(draft *index.TxnIndex, txns []index.AbortedTxn) error {
	if err := s.renameTxnsLocked(draft, txns); err != nil {
		return errors.Join(err, draft.Remove())
	}
	return draft.Close() // errors of this descriptor would have the temporary name
}

// renameTxnsLocked makes a draft the index. Readers get the entries from memory while the file is renamed.
func (s *Segment) renameTxnsLocked(draft *index.TxnIndex, txns []index.AbortedTxn) error {
	draft.SetName(s.env.join(filepath.Base(draft.Name()))) // the directory may have moved
	if err := s.mayStoreIndexes(); err != nil {
		return err
	}
	s.keepTxnsInMemory(txns)
	if err := draft.RenameExisting(s.path(layout.TxnIndex)); err != nil {
		return err
	}
	s.current.update(func(f *fileSet) {
		f.txns = draft
		f.unwritten = nil
		f.unstored &^= HasTxn
	})
	return nil
}

func (s *Segment) logTxnRebuild(reason string) {
	s.env.Metrics.TxnIndexesRebuilt.Add(1)
	s.env.Logger.Warn("rebuilding the transaction index of a segment", "segment", s.LogName(), "reason", reason)
}

// RewriteAborted atomically and durably replaces the entries of the transaction index. If the segment is active, only
// the writer may call it.
func (s *Segment) RewriteAborted(txns []index.AbortedTxn) error {
	s.logTxnRebuild("it was derived from a corrupt log")
	draft, err := s.draftTxns(txns)
	if err != nil {
		return err
	}
	s.mu.Lock()
	err = s.installTxnsLocked(draft, slices.Clone(txns))
	s.mu.Unlock()
	if err != nil {
		return err
	}
	return s.env.Files.FS().SyncDir(s.env.Dir())
}

// AdoptAborted is like RewriteAborted, but renames a durable file that already has the entries. It never removes that
// file. The caller syncs the directory.
func (s *Segment) AdoptAborted(path string, txns []index.AbortedTxn) error {
	s.logTxnRebuild("an earlier segment was repaired")
	staged := index.OpenTxnIndex(s.indexOptions(path, false))
	err := staged.Check() // records the checksums of its pages
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		err = s.renameTxnsLocked(staged, slices.Clone(txns))
	}
	return errors.Join(err, staged.Close())
}
