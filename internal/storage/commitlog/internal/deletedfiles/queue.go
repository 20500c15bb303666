// Package deletedfiles removes the files of segments that have left a log. As in Kafka, the files are first renamed to
// *.deleted, and removed after a delay. Neither step needs the lock of the log's writer.
package deletedfiles

import (
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Entry is a segment that has left its log, with the log's reference on it. If the process crashes before the files are
// renamed, the segment is removed again after the next startup.
type Entry struct {
	Segment  *segment.Segment
	Snapshot string // path of its producer snapshot, or ""
}

// Rename renames the files of the segment and its snapshot to *.deleted.
func (e *Entry) Rename(fsys vfs.FS) error {
	err := e.Segment.Delete()
	if err == nil && e.Snapshot != "" {
		e.Snapshot, err = producerstate.MarkDeleted(fsys, e.Snapshot)
	}
	return err
}

// Queue holds the entries of one log. Calls of Add, Oldest, Rename and Close must not overlap.
type Queue struct {
	toRename []Entry

	mu       locks.Mutex // guards the fields below; never held during I/O
	toRemove []Entry     // entries whose delay has passed
	closed   bool
}

// Add queues an entry for [Queue.Rename].
func (q *Queue) Add(e Entry) { q.toRename = append(q.toRename, e) }

// Oldest returns the base offset of the first segment that is not renamed yet, or math.MaxInt64.
func (q *Queue) Oldest() int64 {
	if len(q.toRename) == 0 {
		return math.MaxInt64
	}
	return q.toRename[0].Segment.BaseOffset()
}

// Rename renames the queued entries in dir, and returns those that it has finished. It stops at the first failure; the
// next call tries the rest.
//
// It syncs the directory before each rename, and after the last. Otherwise a power loss could keep a rename, but undo
// the previous one or the creation of the active segment, and the log would then count as having lost records. On a
// full disk it ignores a failed sync, because freeing space takes precedence.
func (q *Queue) Rename(fsys vfs.FS, dir string) (done []Entry, err error) {
	for len(q.toRename) > 0 {
		if err := syncUnlessFull(fsys, dir); err != nil {
			return done, err
		}
		entry := q.toRename[0]
		if err := entry.Rename(fsys); err != nil {
			return done, err
		}
		q.toRename = q.toRename[1:]
		done = append(done, entry)
	}
	q.toRename = nil
	if done != nil {
		err = syncUnlessFull(fsys, dir)
	}
	return done, err
}

func syncUnlessFull(fsys vfs.FS, dir string) error {
	if err := fsys.SyncDir(dir); !vfs.IsFull(err) {
		return err
	}
	return nil
}

// Close releases the entries that are not renamed yet. The others are still removed.
func (q *Queue) Close() {
	for _, entry := range q.toRename {
		entry.Segment.Release()
	}
	q.toRename = nil
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
}

// Env holds the services that a removal needs.
type Env struct {
	FS     vfs.FS
	Logger *slog.Logger
	Clock  func() time.Time
	After  func(delay time.Duration, task func()) // if nil, there are no delays
}

const (
	// GroupSize segments are removed between two pauses, because a file system may stall appends while it commits many
	// removals.
	GroupSize = 16
	pause     = 10 * time.Millisecond
	// maxEviction limits the page cache eviction for one group, because shutdown waits for the group.
	maxEviction = time.Second
)

// RemoveLater removes the files of renamed entries when the delay has passed and their last reader is done.
func (q *Queue) RemoveLater(env Env, delayMs int64, renamed []Entry) {
	if len(renamed) == 0 {
		return
	}
	remove := func() {
		q.mu.Lock()
		idle := len(q.toRemove) == 0 // otherwise a running task takes the new entries
		q.toRemove = append(q.toRemove, renamed...)
		q.mu.Unlock()
		if idle {
			q.removeAll(env)
		}
	}
	if env.After == nil {
		remove()
		return
	}
	const maxDelayMs = int64(1<<62) / 1e6 // keeps the duration from overflowing
	env.After(time.Duration(min(delayMs, maxDelayMs))*time.Millisecond, remove)
}

func (q *Queue) removeAll(env Env) {
	for q.removeGroup(env) {
		if env.After != nil {
			env.After(pause, func() { q.removeAll(env) })
			return
		}
	}
}

// removeGroup removes the oldest entries. They stay queued meanwhile, so that no second task starts.
func (q *Queue) removeGroup(env Env) (more bool) {
	q.mu.Lock()
	group := q.toRemove[:min(GroupSize, len(q.toRemove))]
	q.mu.Unlock()
	hurry := q.evictionDeadline(env.Clock)
	for _, entry := range group {
		entry.Segment.Evict(hurry)
		entry.Segment.Release()
		if entry.Snapshot != "" {
			removeQuietly(env.FS, env.Logger, entry.Snapshot)
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.toRemove = q.toRemove[len(group):]
	return len(q.toRemove) > 0
}

// evictionDeadline returns a function that reports whether maxEviction has passed or the queue is closed.
func (q *Queue) evictionDeadline(clock func() time.Time) func() bool {
	deadline := clock().Add(maxEviction)
	return func() bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.closed || !clock().Before(deadline)
	}
}

// removeQuietly is for a file that the next startup would remove anyway. It only logs a failure.
func removeQuietly(fsys vfs.FS, logger *slog.Logger, name string) {
	if err := fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		logger.Warn("cannot remove a deleted file; will retry at the next startup", "file", name, "error", err)
	}
}

// RemoveDurably removes a file from dir if it exists, and then syncs dir.
func RemoveDurably(fsys vfs.FS, dir, name string) error {
	if err := fsys.Remove(filepath.Join(dir, name)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}
