package logdir

import (
	"container/list"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/vfs"
)

const (
	// keptCheckInterval is the time between checks of the free space while deleted directories are kept.
	keptCheckInterval = time.Second
	// keptReserveBytes is the free space that deleted directories, key indexes and repairs must leave, so that they
	// never make an append fail. On a small disk, one percent is enough.
	keptReserveBytes = 256 << 20
)

// keptDirs lists the -delete directories that wait for their removal.
type keptDirs struct {
	freeing locks.Mutex // held by freeOldest, so that several writers do not each remove a partition directory

	mu         locks.Mutex // no lock is taken under it
	waiting    list.List   // *keptDir elements, oldest first
	watching   bool        // a run of freeKept is scheduled
	rejections int64       // Metrics.DiskFull at the last run of freeKept; used only there
}

// keptDir is a -delete directory that waits for its removal.
type keptDir struct {
	dir     *directory
	tp      kafka.TopicPartition
	path    string
	remove  func() // may be called more than once
	removed atomic.Bool
	// files is held during a probe and during the removal, which would fail if the probe added a file.
	files locks.Mutex
}

// lacksRoom probes the partition directory itself, because it may be a link to another disk.
func (f *keptDir) lacksRoom(fsys vfs.FS) bool {
	f.files.Lock()
	defer f.files.Unlock()
	return commitlog.NoRoomToOpen(fsys, f.path)
}

func (f *keptDir) removeFiles(fsys vfs.FS) error {
	f.files.Lock()
	defer f.files.Unlock()
	return removePartitionDir(fsys, f.path)
}

// keepDeleted removes a -delete directory when its time is up, or as soon as its disk runs out of space. Until then,
// "tidemark log undelete" can restore it. age is the time since the directory was renamed.
func (m *Manager) keepDeleted(f foundDir, age time.Duration) {
	c := m.settings()
	delay := c.DeleteDelay
	if c.KeepDeleted != nil && !m.topicExists(f) {
		delay = *c.KeepDeleted
	}
	m.removeLater(f.dir, f.tp, f.path(), m.removalDelay(f.dir, max(delay-max(age, 0), 0)))
}

// topicExists reports whether a -delete directory is known to be left from a replica that has moved, and not from a
// deleted topic.
func (m *Manager) topicExists(f foundDir) bool {
	id, err := checkpoint.ReadPartitionMetadata(m.opts.FS, filepath.Join(f.path(), checkpoint.PartitionMetadataFile))
	return err == nil && m.assign(f.tp, id).TopicID == id
}

// keepFound schedules the removal of the -delete directories found at startup, oldest deletion first.
func (m *Manager) keepFound(partitionDirs []foundDir) {
	deletedAt := map[string]time.Time{}
	now := m.opts.Clock()
	for _, f := range partitionDirs {
		deletedAt[f.path()] = now
		if info, err := m.opts.FS.Stat(f.path()); err == nil {
			deletedAt[f.path()] = RenamedAt(f.path(), info)
		}
	}
	slices.SortStableFunc(partitionDirs, func(a, b foundDir) int {
		return deletedAt[a.path()].Compare(deletedAt[b.path()])
	})
	for _, f := range partitionDirs {
		m.keepDeleted(f, now.Sub(deletedAt[f.path()]))
	}
}

// RenamedAt returns a partition directory's ctime, because a rename does not update the modification time.
func RenamedAt(path string, info fs.FileInfo) time.Time {
	var stat unix.Stat_t
	if info.Sys() == nil || unix.Stat(path, &stat) != nil {
		return info.ModTime()
	}
	return time.Unix(stat.Ctim.Unix())
}

// removeLater removes a -delete directory after a delay. freeOldest may remove it earlier.
func (m *Manager) removeLater(d *directory, tp kafka.TopicPartition, partitionDir string, delay time.Duration) {
	k := &m.kept
	f := &keptDir{dir: d, tp: tp, path: partitionDir}
	k.mu.Lock()
	element := k.waiting.PushBack(f)
	f.remove = sync.OnceFunc(func() {
		m.retractDeleted(d, tp)
		if err := f.removeFiles(m.opts.FS); err != nil {
			m.fail(d, fmt.Errorf("remove deleted partition: %w", err))
		}
		f.removed.Store(true)
		k.mu.Lock()
		k.waiting.Remove(element) // last, so that MakeRoom waits for a removal in progress
		k.mu.Unlock()
	})
	watch := !k.watching && delay > keptCheckInterval
	k.watching = k.watching || watch
	k.mu.Unlock()
	m.scheduleIO(delay, f.remove)
	if watch {
		m.scheduleIO(keptCheckInterval, m.freeKept)
	}
}

// freeKept removes the oldest deleted directories of each disk that is short of space. It repeats while any are kept.
func (m *Manager) freeKept() {
	partitionDirs := m.kept.watched()
	if len(partitionDirs) == 0 {
		return
	}
	rejected := false
	if metrics := m.opts.Metrics; metrics != nil {
		n := metrics.DiskFull.Load()
		rejected = n != m.kept.rejections
		m.kept.rejections = n
	}
	m.freeOldest(partitionDirs, rejected, 0)
	m.scheduleIO(keptCheckInterval, m.freeKept)
}

// MakeRoom is called when a write of the given size finds its disk full between two runs of freeKept. It removes
// deleted partitions as freeKept would, and reports whether there were any. The caller holds no partition or log lock.
func (m *Manager) MakeRoom(bytes int) bool {
	m.kept.mu.Lock()
	partitionDirs := m.kept.all()
	m.kept.mu.Unlock()
	m.freeOldest(partitionDirs, true, int64(bytes))
	return len(partitionDirs) > 0
}

// freeOldest removes deleted directories until each disk has its reserve free, plus the given number of bytes. rejected
// means that a write has recently found some disk full.
func (m *Manager) freeOldest(partitionDirs []*keptDir, rejected bool, bytes int64) {
	m.kept.freeing.Lock()
	defer m.kept.freeing.Unlock()
	hasRoom := map[*directory]bool{}
	for _, f := range partitionDirs {
		if hasRoom[f.dir] || m.failed(f.dir) || f.removed.Load() {
			continue
		}
		// The free bytes do not show that inodes or a quota have run out, so a write is tried if another one has
		// failed.
		needsSpace := m.isShortOfSpace(f.dir.path, bytes) || (rejected || f.dir.full.Load()) && f.lacksRoom(m.opts.FS)
		if !needsSpace {
			hasRoom[f.dir] = true
			continue
		}
		m.opts.Logger.Warn("the disk is nearly full: removing a deleted partition early", "folder", f.path)
		f.remove()
	}
}

// watched returns the waiting partition directories, and stops the periodic check if there are none.
func (k *keptDirs) watched() []*keptDir {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.watching = k.waiting.Len() > 0
	return k.all()
}

// all returns the waiting partition directories, oldest first. The caller holds mu.
func (k *keptDirs) all() (partitionDirs []*keptDir) {
	for e := k.waiting.Front(); e != nil; e = e.Next() {
		partitionDirs = append(partitionDirs, e.Value.(*keptDir))
	}
	return partitionDirs
}
