package segment

import (
	"fmt"

	"tidemark/internal/base/await"
	"tidemark/internal/storage/filecache"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// remoteRebuild rebuilds a remote segment's offset and time index in memory. It downloads the whole log, which can
// exceed the timeout of a single call, so each call resumes where the previous one stopped. Later calls share the
// result.
type remoteRebuild struct {
	mu await.Mutex // guards the other fields

	builder indexBuilder
	pos     int64 // position after the last batch indexed
	done    bool
}

const (
	// maxRebuiltEntries bounds the memory of a remote rebuild. In a log of 1 GiB the entries lie 64 KiB apart, which costs
	// no more requests than any shorter interval.
	maxRebuiltEntries  = 16 << 10
	minRebuiltInterval = 4 << 10

	// sparseBytes is how far a scan for an offset may run before the offset index counts as wrong. Otherwise an index
	// that has lost its entries would make each fetch download the segment up to the fetch offset.
	sparseBytes = 16 << 20
)

// beginRemoteRebuild returns the remote rebuild of the segment's files, which it creates if there is none.
func (s *RemoteSegment) beginRemoteRebuild(reason string) (m *remoteRebuild) {
	fresh := false
	s.updateMemo(func(f *remoteMemo) {
		if fresh = f.rebuild == nil; fresh {
			f.rebuild = &remoteRebuild{}
		}
		m = f.rebuild
	})
	if fresh {
		s.env.Metrics.IndexesRebuilt.Add(1)
		s.env.Logger.Warn("rebuilding indexes of a remote segment in memory, which downloads its log",
			"segment", s.LogName(), "reason", reason)
	}
	return m
}

// noteScan makes the next use of a remote segment rebuild its indexes if a scan for an offset has run too far.
func (s *RemoteSegment) noteScan(bytes int64) {
	if bytes > sparseBytes && !s.trusts(compared) {
		s.beginRemoteRebuild(fmt.Sprintf("the offset index has no entry for %d bytes", bytes))
		s.check.level.CompareAndSwap(int32(txnsChecked), int32(unchecked))
	}
}

func (s *RemoteSegment) firstCheckLocked() error {
	return s.rebuildLocked("an earlier read found its indexes to be corrupt")
}

func (s *RemoteSegment) rebuildLocked(reason string) error {
	m := s.beginRemoteRebuild(reason)
	if err := m.mu.LockContext(s.ctx); err != nil {
		return storeFailure(fmt.Errorf("wait for the new indexes of %s: %w", s.LogName(), err))
	}
	defer m.mu.Unlock()
	if !m.done {
		if err := m.advance(s); err != nil {
			return fmt.Errorf("rebuild indexes of segment %020d: %w", s.base, err)
		}
	}
	repaired := *s.files()
	repaired.offsets, repaired.times = m.builder.f.offsets, m.builder.f.times
	s.disk.handles.Store(&repaired)
	s.setLargest(m.builder.largest)
	s.trustOwnIndexes()
	return nil
}

// advance reads the rest of the log through s. It covers the entire files, because Remote.Next may differ in a later
// call.
func (m *remoteRebuild) advance(s *RemoteSegment) (err error) {
	b := &m.builder
	if b.f == nil {
		b.f, b.largest = memoryIndexes(s.base), s.noLargest()
		b.interval = max(s.meta.SizeBytes/maxRebuiltEntries+1, minRebuiltInterval)
	}
	b.s = s.Segment
	defer func() { b.s = nil }() // s holds a caller's context
	sc := s.scan(m.pos, s.meta.SizeBytes, scanOptions{checksums: true, gaps: true, noIndex: true, pastClip: true})
	defer sc.close()
	for sc.next() {
		if err := b.add(BatchOf(sc.Header(), sc.Pos())); err != nil {
			return err
		}
		m.pos = sc.End()
	}
	if err := sc.ioErr(); err != nil {
		return err
	}
	err = b.finish()
	m.done = err == nil
	return err
}

// memoryIndexes returns an empty offset and time index for a remote rebuild.
func memoryIndexes(base int64) *files {
	cache := filecache.New(vfs.Overlay(vfs.NewMem()), len(fileKinds))
	options := func(suffix string) index.Options {
		return index.Options{
			Files: cache, Name: layout.FileName(base, suffix), BaseOffset: base,
			MaxSizeBytes: (maxRebuiltEntries + 2) * index.TimeEntrySize, // includes the closing entry and its spare slot
		}
	}
	return &files{
		offsets: index.OpenOffsetIndex(options(layout.OffsetIndex)), times: index.OpenTimeIndex(options(layout.TimeIndex)),
	}
}
