package segment

import (
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/vfs"
)

// flushState records whether the files of a segment need a sync.
type flushState struct {
	// dirty is set without the lock, so that appends do not wait for a sync. A change sets it after its last write:
	// a flush that runs before that write clears it, and the next flush would then skip the change.
	dirty atomic.Bool

	// mu is held during a sync. Otherwise a second Flush could find dirty cleared, and return before the data is durable.
	mu locks.Mutex
	// err is the first failure of a sync. It is final: the kernel may have dropped the unwritten pages, so a second
	// sync could succeed without having written them.
	err error
	// writtenOut is the length of the log at the last flush. It is only a hint, so a truncation need not lower it.
	// It is read without the lock.
	writtenOut atomic.Int64
}

// UnflushedBytes estimates how much the log has grown since the last flush. It does not wait for a flush in progress.
func (s *Segment) UnflushedBytes() int64 { return max(s.size.Load()-s.flush.writtenOut.Load(), 0) }

// Flush makes the files durable, the log first. It waits for a flush in progress, and does nothing if nothing changed
// or the segment was replaced. After an error, every later flush returns the same error.
func (s *Segment) Flush() error {
	s.flush.mu.Lock()
	defer s.flush.mu.Unlock()
	if !s.takeDirty() {
		return s.flush.err
	}
	s.flush.err = s.syncFiles(true)
	return s.flush.err
}

// FlushBatches is like Flush for an active segment, but leaves out the offset and time index, which recovery rebuilds.
// The segment stays dirty, so the flush after its roll covers them.
func (s *Segment) FlushBatches() error {
	s.flush.mu.Lock()
	defer s.flush.mu.Unlock()
	if s.flush.err == nil && s.flush.dirty.Load() && !s.isReplaced() {
		s.flush.err = s.syncFiles(false)
	}
	return s.flush.err
}

// takeDirty reports whether the files need a sync, which the caller must then do. The caller holds flush.mu.
func (s *Segment) takeDirty() bool {
	return s.flush.err == nil && s.flush.dirty.Swap(false) && !s.isReplaced()
}

func (s *Segment) syncFiles(allIndexes bool) error {
	f := s.files()
	if err := s.writeOut(f); err != nil {
		return err
	}
	if err := f.log.Sync(); err != nil {
		return err
	}
	_, err := s.useIndexes(func(f *fileSet) error { return f.syncIndexes(allIndexes) })
	return err
}

func (f *fileSet) syncIndexes(all bool) error {
	if all && f.has(HasIndex) {
		if err := f.offsets.Sync(); err != nil {
			return err
		}
	}
	if all && f.has(HasTime) {
		if err := f.times.Sync(); err != nil {
			return err
		}
	}
	if f.has(HasTxn) && f.stored(HasTxn) {
		return f.txns.Sync()
	}
	return nil
}

// writeOut writes a large amount of dirty data back gradually, so that the following sync does not fill the disk's
// queue. The caller holds flush.mu.
func (s *Segment) writeOut(f *fileSet) error {
	from := s.flush.writtenOut.Load()
	size := s.size.Load() // -1 if this process has not used the log
	s.flush.writtenOut.Store(max(size, 0))
	if size-from < vfs.ManyPagesBytes {
		return nil
	}
	log, err := f.log.Acquire()
	if err != nil {
		return err
	}
	defer f.log.Release()
	return vfs.WriteOut(log, f.log.Name(), from, size)
}

// FlushTogether flushes many segments with one call to sync, which must make all their files durable.
func FlushTogether(segments []*Segment, sync func() error) error {
	for _, s := range segments {
		s.flush.mu.Lock()
		defer s.flush.mu.Unlock()
		if s.flush.err != nil {
			return s.flush.err
		}
	}
	var dirty []*Segment
	for _, s := range segments {
		if s.takeDirty() {
			dirty = append(dirty, s)
		}
	}
	if len(dirty) == 0 {
		return nil
	}
	var onSuccess []func()
	for _, s := range dirty {
		for _, file := range s.files().all() {
			onSuccess = append(onSuccess, file.BeginSync())
		}
	}
	if err := sync(); err != nil {
		for _, s := range dirty {
			s.flush.err = err
		}
		return err
	}
	for _, succeeded := range onSuccess {
		succeeded()
	}
	return nil
}
