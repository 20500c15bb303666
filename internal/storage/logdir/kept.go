package logdir

import (
	"container/list"
	"fmt"
	"sync"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/vfs"
)

const (
	// keptCheckInterval is the time between checks of the free space while deleted folders are kept.
	keptCheckInterval = time.Second
	// keptReserveBytes is the free space that deleted folders must leave, so that they go before an append fails. On a
	// small disk, one percent is enough.
	keptReserveBytes = 256 << 20
)

// keptFolders lists the -delete folders that wait for their removal.
type keptFolders struct {
	mu       sync.Mutex // taken alone
	waiting  list.List  // of *keptFolder, oldest first
	watching bool       // a run of freeKept is scheduled
	refusals int64      // Metrics.DiskFull at the last run of freeKept, which alone uses it
}

type keptFolder struct {
	dir    *directory
	path   string
	remove func() // may be called more than once
}

// keepDeleted removes the folder of a deleted partition after tidemark.deleted.topics.keep.ms, or as soon as its disk
// runs out of space. Until then, "tidemark log undelete" can restore it.
func (s *Set) keepDeleted(d *directory, tp kafka.TopicPartition, folder string) {
	c := s.settings()
	delay := c.DeleteDelay
	if c.KeepDeleted != nil {
		delay = *c.KeepDeleted
	}
	s.removeLater(d, tp, folder, s.removalDelay(d, delay))
}

func (s *Set) removeLater(d *directory, tp kafka.TopicPartition, folder string, delay time.Duration) {
	k, f := &s.kept, &keptFolder{dir: d, path: folder}
	k.mu.Lock()
	place := k.waiting.PushBack(f)
	f.remove = sync.OnceFunc(func() {
		k.mu.Lock()
		k.waiting.Remove(place)
		k.mu.Unlock()
		s.retractDeleted(d, tp)
		if err := removeFolder(s.opts.FS, folder); err != nil {
			s.fail(d, fmt.Errorf("remove deleted partition: %w", err))
		}
	})
	watch := !k.watching && delay > keptCheckInterval
	k.watching = k.watching || watch
	k.mu.Unlock()
	s.afterOnDisk(delay, f.remove)
	if watch {
		s.afterOnDisk(keptCheckInterval, s.freeKept)
	}
}

// freeKept removes the oldest deleted folders of each disk that is short of space. It repeats while folders are kept.
func (s *Set) freeKept() {
	folders := s.kept.watched()
	if len(folders) == 0 {
		return
	}
	refused := false
	if m := s.opts.Metrics; m != nil {
		n := m.DiskFull.Load()
		refused, s.kept.refusals = n != s.kept.refusals, n
	}
	hasRoom := map[*directory]bool{}
	for _, f := range folders {
		if hasRoom[f.dir] || s.failed(f.dir) {
			continue
		}
		// The free bytes do not show that inodes or a quota have run out.
		if !s.isShortOfSpace(f.dir) && (!refused && !f.dir.full.Load() || !commitlog.NoRoomToOpen(s.opts.FS, f.path)) {
			hasRoom[f.dir] = true
			continue
		}
		s.opts.Logger.Warn("the disk is nearly full: removing a deleted partition early", "folder", f.path)
		f.remove()
	}
	s.afterOnDisk(keptCheckInterval, s.freeKept)
}

// watched returns the waiting folders, and ends the watch if there are none.
func (k *keptFolders) watched() (folders []*keptFolder) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for e := k.waiting.Front(); e != nil; e = e.Next() {
		folders = append(folders, e.Value.(*keptFolder))
	}
	k.watching = len(folders) > 0
	return folders
}

func (s *Set) isShortOfSpace(d *directory) bool {
	free, known, err := vfs.FreeBytes(s.opts.FS, d.path)
	if err != nil || !known || free >= keptReserveBytes {
		return false
	}
	total, _, _ := vfs.TotalBytes(s.opts.FS, d.path) // 0 if unknown
	return free < max(minFreeBytes, total/100)
}
