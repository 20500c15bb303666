package segment

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/vfs"
)

// Recovering has the operations that are valid only while a log is being opened, when a segment has a single user.
//
// Recovery reads the segments before it decides anything. They are read-only meanwhile: whatever they derive from their
// batches stays in memory, and is stored afterwards without reading the batches again.
type Recovering struct{ *Segment }

// SetStat gives an unused segment the status of its .log file, so that [Segment.Stat] need not read it again.
func (s Recovering) SetStat(info fs.FileInfo) {
	s.size.Store(info.Size())
	s.current.update(func(f *fileSet) { f.modifiedNs = info.ModTime().UnixNano() })
}

// End returns the offset and the position after the last good batch, and why any later bytes are not one.
func (s Recovering) End(size int64) (next, pos int64, corruption, err error) { return s.findEnd(size) }

// HeaderBefore returns the header of the batch before the one with the given base offset and position.
func (s Recovering) HeaderBefore(offset, pos int64) (record.Header, bool) {
	return s.headerBefore(offset, pos)
}

// Unreadable reports whether the disk may have failed to read some of the bytes [from, to).
func (s Recovering) Unreadable(from, to int64) bool { return s.unreadable(from, to) }

// TruncateTail removes the bytes after the last good batch.
func (s Recovering) TruncateTail(size int64) error { return s.truncateTail(size) }

// OpenReadOnly is like [Open], but the segment changes no file until [Recovering.MakeWritable].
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
func (s Recovering) StoreRecovered() error {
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
func (s Recovering) ResetAborted(txns []index.AbortedTxn) error {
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
func (s Recovering) MakeWritable() error {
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
