// Package verification stores the seals (verification records) of a log's segments, which spare later runs a full
// check. It also stores the metadata of the segments, with which requests skip segments without opening them.
package verification

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Options configures a [Store]. Its functions must not block.
type Options struct {
	// Env provides the partition directory, the clock and the logger.
	Env *segment.Env
	FS  vfs.FS
	// Segments returns the current segments of the log. The last one is active.
	Segments func() []*segment.Segment
	// Added counts the segments that got a seal.
	Added *atomic.Int64
}

// Store manages the [File] of one log. The file is read once, when the first segment needs its seal. New entries are
// appended, and the file is rewritten when most of its entries are obsolete.
type Store struct {
	o Options

	// mu is held while the file is written, but never during a read. It is taken after the locks of the log.
	mu locks.Mutex
	// content is nil until the file is loaded. It lacks the seals that this process has written, because a segment asks
	// only for the seal of an earlier run. Code that needs all seals reads the file again.
	content  *content
	excluded []*segment.Segment // see [Store.Exclude]
	closed   bool
}

// maxObsoleteEntries is the number of obsolete entries that never cause a rewrite.
const maxObsoleteEntries = 64

// entriesPerSegment counts the seal, its date and the metadata.
const entriesPerSegment = 3

// NewStore returns a store that has not read its file yet.
func NewStore(o Options) *Store { return &Store{o: o} }

// Close waits for a write in progress and prevents further ones, so that the directory may be renamed.
func (s *Store) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}

// Reset tells the store that the file does not exist, so that it need not try to read it. It does not change the disk.
func (s *Store) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.content = decode(nil)
}

// Seal returns the seal that an earlier run has stored for a segment.
func (s *Store) Seal(base int64) (segment.Seal, bool) {
	if err := s.load(); err != nil {
		s.o.Env.Logger.Warn("cannot read the verification records", "error", err)
		return segment.Seal{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	data, ok := s.content.seals[base]
	if !ok {
		return segment.Seal{}, false
	}
	seal, err := segment.DecodeSeal(data)
	seal.VerifiedMs = s.content.dates[base]
	return seal, err == nil
}

// Metadata returns the stored metadata of a segment.
func (s *Store) Metadata(base int64) (m segment.Metadata, ok bool) {
	if s.load() != nil {
		return m, false // the segment asks for its seal next, which logs the error
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	m, ok = s.content.metadata[base]
	return m, ok
}

// VerifiedAt returns the time, in ms, from which the scrub counts the age of a segment, or 0 if that is unknown. It is
// when the segment was last read in full, or when its seal was invalidated.
func (s *Store) VerifiedAt(base int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.content == nil {
		return 0
	}
	return s.content.dates[base]
}

// TxnSeal returns what the last run has passed to [Store.PutTxnSeal], or the zero value.
func (s *Store) TxnSeal() segment.TxnSeal {
	if s.load() != nil {
		return segment.TxnSeal{} // without the seal, the index is checked
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.content.txns
}

// PutTxnSeal stores the seal of the active segment's transaction index at a clean shutdown.
func (s *Store) PutTxnSeal(seal segment.TxnSeal) error {
	const noDate = 0 // the active segment has not been verified as a whole
	return s.update(func() error { return s.appendLocked(seal.BaseOffset, noDate, encodeTxnSeal(seal)) })
}

// Invalidate revokes the seal and the metadata of a segment. It also sets [Store.VerifiedAt] to now, so the old date no
// longer makes the scrub read the segment again.
func (s *Store) Invalidate(base int64) error {
	return s.update(func() error { return s.appendLocked(base, s.nowMs(), encodeInvalidation(base)) })
}

// RaiseCompactedTo stores the offset for [CompactedTo], unless that is higher. It does not sync the file.
func (s *Store) RaiseCompactedTo(offset int64) error {
	return s.update(func() error {
		if offset <= s.content.compactedTo {
			return nil
		}
		err := s.writeLocked(encodeCompactedTo(offset))
		if err == nil {
			s.content.compactedTo = offset
		}
		return err
	})
}

// InvalidateDurably calls [Store.Invalidate] for one or more segments, and then syncs the file.
func (s *Store) InvalidateDurably(segments []*segment.Segment) error {
	for _, seg := range segments {
		if err := s.Invalidate(seg.BaseOffset()); err != nil {
			return err
		}
	}
	f, err := s.o.FS.OpenFile(s.path(), os.O_RDWR, 0) // without mu, so that requests do not wait for the sync
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// InvalidateFrom revokes the seals of the segments from base on, which a truncation has removed or reopened.
func (s *Store) InvalidateFrom(base int64) error {
	s.mu.Lock() // waits for a seal that was accepted before the truncation
	closed := s.closed
	s.mu.Unlock()
	if closed {
		return logview.ErrClosed
	}
	stored, err := readFile(s.o.FS, s.path()) // s.content lacks the seals of this run
	if err != nil {
		return err
	}
	bases := slices.AppendSeq(slices.Collect(maps.Keys(stored.decodeSeals())), maps.Keys(stored.metadata))
	slices.Sort(bases)
	for _, storedBase := range slices.Compact(bases) {
		if storedBase >= base && err == nil {
			err = s.Invalidate(storedBase)
		}
	}
	return err
}

func (s *Store) path() string { return filepath.Join(s.o.Env.Dir(), File) }

func (s *Store) nowMs() int64 { return s.o.Env.Clock().UnixMilli() }

// load reads the file at the first use. Nothing is written before that, so the first result is the current content.
func (s *Store) load() error {
	s.mu.Lock()
	loaded := s.content != nil
	s.mu.Unlock()
	if loaded {
		return nil
	}
	stored, err := readFile(s.o.FS, s.path())
	if err != nil {
		return err
	}
	stored.keepOnly(s.o.Segments())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.content = cmp.Or(s.content, stored)
	return nil
}

// update does the reads that must precede a write, and then calls write with mu held.
func (s *Store) update(write func() error) error {
	err := s.load()
	if err == nil {
		err = s.shrink()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return logview.ErrClosed
	}
	if err != nil {
		return err
	}
	return write()
}

// appendLocked writes entries that replace those of one segment.
func (s *Store) appendLocked(base, dateMs int64, entries ...[]byte) error {
	c := s.content
	delete(c.seals, base)
	delete(c.metadata, base)
	c.dates[base] = dateMs // if the write fails, the old date applies again after a restart
	return s.writeLocked(entries...)
}

// writeLocked appends entries to the file. If it fails, it may leave a partial entry, which the next write overwrites.
func (s *Store) writeLocked(entries ...[]byte) error {
	c := s.content
	var data []byte
	if c.end == 0 {
		data = []byte(magic)
	}
	for _, body := range entries {
		data = appendFrame(data, body)
	}
	f, err := s.o.FS.OpenFile(s.path(), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if c.torn { // the outdated entries after a torn one must not become readable again
		err = f.Truncate(c.end)
	}
	if err == nil {
		_, err = f.WriteAt(data, c.end)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	c.torn = false
	c.end += int64(len(data))
	c.entries += len(entries)
	return nil
}

// shrink rewrites a file that has many obsolete entries. If the file changes while it is read, the next write tries
// again.
func (s *Store) shrink() error {
	s.mu.Lock()
	before := s.content
	entries := s.content.entries
	s.mu.Unlock()
	if entries <= 2*entriesPerSegment*len(s.o.Segments())+maxObsoleteEntries {
		return nil
	}
	stored, err := readFile(s.o.FS, s.path())
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.content != before || before.entries != entries {
		return nil
	}
	segments := s.o.Segments()
	data, entries := stored.encode(segments)
	if err := vfs.WriteFileAtomic(s.o.FS, s.path(), data); err != nil {
		return err
	}
	next := *before
	next.keepOnly(segments)
	next.end = int64(len(data))
	next.entries = entries
	s.content = &next
	return nil
}
