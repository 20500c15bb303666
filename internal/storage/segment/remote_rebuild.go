package segment

import (
	"cmp"
	"fmt"

	"tidemark/internal/base/await"
	"tidemark/internal/storage/index"
)

// remoteRebuild rebuilds a remote segment's offset and time index in memory. It downloads the whole log, which can
// exceed the timeout of a single call, so each call resumes where the previous one stopped. Later calls share the
// result.
type remoteRebuild struct {
	mu await.Mutex // guards the other fields

	builder *indexBuilder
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
	created := false
	s.updateMemo(func(memo *remoteMemo) {
		created = memo.rebuild == nil
		if created {
			memo.rebuild = &remoteRebuild{}
		}
		m = memo.rebuild
	})
	if created {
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
		s.setInitialTrust()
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
	// Create the handles now. If that happened later, they would take the place of the rebuilt indexes.
	s.files()
	s.publishIndexes(m.builder, HasIndex|HasTime)
	return nil
}

// advance reads the rest of the log through s. It covers the entire files, because Remote.Next may differ in a later
// call.
func (m *remoteRebuild) advance(s *RemoteSegment) (err error) {
	if m.builder == nil {
		const maxBytes = (maxRebuiltEntries + 2) * index.TimeEntrySize // includes the closing entry and its spare slot
		m.builder = s.newBuilder(memoryIndexes(s.base, maxBytes))
		m.builder.interval = max(s.meta.SizeBytes/maxRebuiltEntries+1, minRebuiltInterval)
	}
	b := m.builder
	o := scanOptions{checksums: true, gaps: true, noIndex: true, pastClip: true, skipCorruption: true}
	sc := s.scan(m.pos, s.meta.SizeBytes, o)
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
	err = b.write(true)
	m.done = err == nil
	return err
}

// rebuildAndRestart rebuilds the indexes from the log, and returns errRestart if that succeeds.
func (s *RemoteSegment) rebuildAndRestart(reason string) error {
	return cmp.Or(s.rebuild(s.files(), reason), errRestart)
}
