package commitlog

import (
	"errors"
	"io/fs"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// deletionQueues holds the segments that retention removed from the segment list. Their files are first renamed to
// *.deleted and later removed. Both steps run without Log.mu, so that appends do not wait for the file system.
type deletionQueues struct {
	renameMu locks.Mutex // guards toRename and is held during the renames; taken before Log.mu
	toRename []removedSegment

	removeMu locks.Mutex      // guards toRemove; never held during I/O
	toRemove []removedSegment // segments whose file.delete.delay.ms has passed
}

// removedSegment is a segment that retention or compaction removed from the log. If the process crashes before the
// files are renamed, the segment is removed again after the next startup.
type removedSegment struct {
	segment  *segment.Segment
	snapshot string // path of its producer snapshot, or ""
}

// renameRemoved renames the files of removed segments to *.deleted and returns the segments it has finished. It stops
// at the first failure; the next call tries the rest. The caller holds renameMu.
func (l *Log) renameRemoved() (done []removedSegment, err error) {
	for len(l.deleting.toRename) > 0 {
		// A power loss must not keep this rename but undo the previous one, or the creation of the active segment. The
		// replica would then count as having lost records. On a full disk, freeing space takes precedence over this ordering.
		if l.o.Replicated {
			if err := l.o.FS.SyncDir(l.Dir()); err != nil && !vfs.IsFull(err) {
				return done, err
			}
		}
		one := l.deleting.toRename[0]
		if err := l.markDeleted(&one); err != nil {
			return done, err
		}
		l.deleting.toRename = l.deleting.toRename[1:]
		done = append(done, one)
	}
	l.deleting.toRename = nil
	return done, nil
}

// markDeleted renames the files of a segment and its snapshot to *.deleted.
func (l *Log) markDeleted(one *removedSegment) error {
	err := one.segment.Delete()
	if err == nil && one.snapshot != "" {
		one.snapshot, err = producerstate.MarkDeleted(l.o.FS, one.snapshot)
	}
	return err
}

// Files are removed in small groups with pauses, because a file system may stall appends while it commits many
// removals.
const (
	maxPerRemoval  = 16
	removalPauseMs = 10
)

// removeLater removes the files of segments when file.delete.delay.ms has passed and their last reader is done.
func (l *Log) removeLater(done []removedSegment) {
	if len(done) == 0 {
		return
	}
	l.after(l.cfg.Load().FileDeleteDelayMs, func() {
		l.deleting.removeMu.Lock()
		first := len(l.deleting.toRemove) == 0
		l.deleting.toRemove = append(l.deleting.toRemove, done...)
		l.deleting.removeMu.Unlock()
		if first {
			l.removeSome()
		}
	})
}

// maxEvictionMs limits the page cache eviction for one group of segments, because shutdown waits for the group.
const maxEvictionMs = 1000

// deadlineAfter returns a function that reports whether ms milliseconds have passed or the log is closed.
func (l *Log) deadlineAfter(ms int64) func() bool {
	deadline := l.now() + ms
	return func() bool { return l.closed.Load() || l.now() >= deadline }
}

// removeSome removes the oldest group in the queue and schedules the next group.
func (l *Log) removeSome() {
	for {
		l.deleting.removeMu.Lock()
		some := l.deleting.toRemove[:min(maxPerRemoval, len(l.deleting.toRemove))]
		l.deleting.removeMu.Unlock()
		hurry := l.deadlineAfter(maxEvictionMs)
		for _, one := range some {
			one.segment.Evict(hurry)
			one.segment.Release()
			if one.snapshot != "" {
				l.removeQuietly(one.snapshot)
			}
		}
		l.deleting.removeMu.Lock()
		l.deleting.toRemove = l.deleting.toRemove[len(some):]
		left := len(l.deleting.toRemove)
		l.deleting.removeMu.Unlock()
		if left == 0 {
			return
		}
		if l.o.After != nil {
			l.after(removalPauseMs, l.removeSome)
			return
		}
	}
}

// removeQuietly only logs a failure, because the next startup removes *.deleted files anyway.
func (l *Log) removeQuietly(name string) {
	if err := l.o.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.o.Logger.Warn("cannot remove a deleted file; will retry at the next startup", "file", name, "error", err)
	}
}

// dropSegment deletes a segment and its producer snapshot.
func (l *Log) dropSegment(s *segment.Segment) error {
	if err := l.deleteFiles(s); err != nil {
		return err
	}
	return l.dropSnapshot(s.BaseOffset())
}

// deleteFiles renames the files of s to *.deleted. The log's reference is released after file.delete.delay.ms, and the
// last reference removes the files.
func (l *Log) deleteFiles(s *segment.Segment) error {
	if err := s.Delete(); err != nil {
		return err
	}
	delay := l.cfg.Load().FileDeleteDelayMs
	l.afterUnlock(func() { l.after(delay, s.Release) })
	return nil
}

// dropSnapshot renames a producer snapshot now and removes it later.
func (l *Log) dropSnapshot(offset int64) error {
	path := l.writer.producers.DetachSnapshot(offset)
	if path == "" {
		return nil
	}
	name, err := producerstate.MarkDeleted(l.o.FS, path)
	if err != nil || name == "" {
		return err
	}
	delay := l.cfg.Load().FileDeleteDelayMs
	l.afterUnlock(func() {
		l.after(delay, func() { l.removeQuietly(name) })
	})
	return nil
}
