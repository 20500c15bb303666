package segment

import (
	"cmp"
	"fmt"
	"os"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/vfs"
)

// Recovery reads the segments of a log before it decides anything. They are read-only meanwhile: whatever they derive
// from their batches stays in memory, and is stored afterwards without reading the batches again.

// OpenReadOnly is like [Open], but the segment changes no file until [Segment.MakeWritable]. It must have a single user
// until then.
func OpenReadOnly(env *Env, base int64, cfg Config, present PresentFiles) *Segment {
	s := Open(env, base, cfg, present)
	s.names.state = namesReadOnly
	return s
}

// OpenMissing is like [OpenReadOnly], for a segment whose files are lost. The segment is empty. The caller creates an
// empty .log file before it makes the segment writable.
func OpenMissing(env *Env, base int64, cfg Config) (*Segment, error) {
	s := OpenReadOnly(env, base, cfg, 0)
	s.size.Store(0)
	memory := vfs.NewMem()
	name := s.LogName()
	if err := memory.MkdirAll(env.Dir(), 0o755); err != nil {
		return nil, err
	}
	if err := vfs.WriteFileAtomic(memory, name, nil); err != nil {
		return nil, err
	}
	s.current.update(func(f *fileSet) {
		f.log = filecache.New(memory, 1).File(name, os.O_RDWR)
		f.logInMemory = true
		f.seal = sealAbsent
	})
	return s, nil
}

// StoreRecovered writes the indexes that [Segment.Recover] has built for a read-only segment. It works in place, so
// that it needs no free space. The caller flushes the segment.
func (s *Segment) StoreRecovered() error {
	if s.current.load().stored(HasIndex) {
		return nil
	}
	b := s.newBuilder(
		index.OpenOffsetIndex(s.indexOptions(s.path(layout.OffsetIndex), true)),
		index.OpenTimeIndex(s.indexOptions(s.path(layout.TimeIndex), true)))
	err := s.copyIndexesTo(b)
	s.useStoredIndexes(b) // even after an error, so that the segment closes the files
	if err != nil {
		return fmt.Errorf("store the indexes of segment %020d: %w", s.base, err)
	}
	return nil
}

// ResetAborted replaces the entries of the transaction index in place, after [Segment.Recover].
func (s *Segment) ResetAborted(txns []index.AbortedTxn) error {
	s.current.update(func(f *fileSet) { f.txnsInDoubt = false })
	s.setTxnTrust(compared)
	if err := s.resetTxns(); err != nil {
		return err
	}
	for _, txn := range txns {
		if err := s.AppendAborted(txn); err != nil {
			return err
		}
	}
	return nil
}

// MakeWritable ends the read-only state, and stores what the checks of the segment have rebuilt so far. The earlier
// segments of the log must be writable already.
func (s *Segment) MakeWritable() error {
	s.names.setSuffix("")
	f := s.current.load()
	if f.log == nil { // the segment has not been used
		return nil
	}
	if f.logInMemory {
		s.current.update(func(f *fileSet) {
			f.log = s.env.Files.File(f.log.Name(), os.O_RDWR)
			f.logInMemory = false
			f.modifiedNs = 0
		})
	}
	if f.has(HasSummary) {
		s.summary.removeRejected()
	}
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	if !f.stored(HasIndex) {
		if err := s.storeRebuilt(); err != nil {
			return fmt.Errorf("store the indexes of segment %020d: %w", s.base, err)
		}
		s.StoreSummary()
	}
	if !f.txnsInDoubt {
		return nil
	}
	s.current.update(func(f *fileSet) { f.txnsInDoubt = false })
	return s.rebuildTxns("it did not pass the checks at startup")
}

// storeRebuilt durably replaces the offset and time index with the ones in memory. On a full disk, they stay there.
func (s *Segment) storeRebuilt() error {
	b := s.newDraftBuilder()
	err := s.copyIndexesTo(b)
	if err == nil {
		err = cmp.Or(b.offsets.Sync(), b.times.Sync())
	}
	if err != nil {
		b.remove()
		if vfs.IsFull(err) {
			return s.removeOutdatedIndexes()
		}
		return err
	}
	if err := s.renameDrafts(b); err != nil {
		return err
	}
	s.useStoredIndexes(b)
	return s.env.Files.FS().SyncDir(s.env.Dir())
}

func (s *Segment) copyIndexesTo(b *indexBuilder) error {
	f := s.files()
	if err := b.offsets.CopyFrom(f.offsets); err != nil {
		return err
	}
	return b.times.CopyFrom(f.times)
}

// useStoredIndexes switches from the indexes in memory to their copies.
func (s *Segment) useStoredIndexes(b *indexBuilder) {
	s.flush.dirty.Store(true)
	s.current.update(func(f *fileSet) {
		f.offsets = b.offsets
		f.times = b.times
		f.unstored &^= HasIndex | HasTime
	})
}
