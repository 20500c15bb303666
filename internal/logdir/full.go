package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
	"tidemark/internal/index"
	"tidemark/internal/segment"
	"tidemark/vfs"
)

// roomWanted is how much must be free on a disk before logs are opened that had no room. With less free, deleted files
// go at once.
const roomWanted = 512 << 10

// memoryFiles is how many files a log in memory keeps open.
const memoryFiles = 4

// memoryDisk keeps in memory what a log has to write when it is opened on a full disk. Appends find it full.
type memoryDisk struct {
	vfs.FS
	full atomic.Bool
}

func (d *memoryDisk) Open(name string) (vfs.File, error) { return d.wrap(name)(d.FS.Open(name)) }

func (d *memoryDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return d.wrap(name)(d.FS.OpenFile(name, flag, perm))
}

func (d *memoryDisk) wrap(name string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err != nil || !strings.HasSuffix(name, segment.LogSuffix) {
			return f, err
		}
		return &memoryLog{File: f, disk: d, name: name}, nil
	}
}

type memoryLog struct {
	vfs.File
	disk *memoryDisk
	name string
}

func (f *memoryLog) WriteAt(p []byte, pos int64) (int, error) {
	if f.disk.full.Load() {
		return 0, &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
	}
	return f.File.WriteAt(p, pos)
}

// openInMemory opens a log for which the disk has no room: it can be read, and nothing is written to the disk.
func (s *Set) openInMemory(f found, a Assignment, start int64) (*entry, error) {
	disk := &memoryDisk{FS: vfs.Overlay(s.opts.FS)}
	o := s.logOptions(f, nil, a)
	o.FS, o.Files, o.Pages, o.Save = disk, index.NewFileCache(disk, memoryFiles), nil, nil
	o.Clean, o.StartOffset = false, max(o.StartOffset, start)
	log, err := commitlog.Open(o)
	if err != nil {
		return nil, err
	}
	disk.full.Store(true)
	return &entry{log: log, dir: f.dir, memory: &f, first: log.FirstBaseOffset()}, nil
}

// openAnyhow opens the log in a folder, in memory where the disk has no room.
func (s *Set) openAnyhow(f found, a Assignment) (*entry, error) {
	log, whole, err := s.openLog(f, a)
	if err == nil {
		return &entry{log: log, dir: f.dir, whole: whole}, nil
	}
	if !vfs.IsFull(err) || s.opts.ReadOnly != nil {
		return nil, err
	}
	s.opts.Logger.Error("the disk is full: the partition can be read, and takes no records until there is room",
		"partition", f.tp.String(), "dir", f.dir.path, "error", err)
	return s.openInMemory(f, a, 0)
}

// inMemory lists the logs that are in memory.
func (s *Set) inMemory() map[checkpoint.TopicPartition]*entry {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var out map[checkpoint.TopicPartition]*entry
	for tp, e := range s.logs {
		if e.memory == nil || e.dir.failure != nil || s.closed {
			continue
		}
		if out == nil {
			out = map[checkpoint.TopicPartition]*entry{}
		}
		out[tp] = e
	}
	return out
}

// leaveInMemory lets go of the logs that are in memory: the next start recovers them. Their log start offsets stay in
// the checkpoint. The caller holds mu.
func (s *Set) leaveInMemory() {
	for tp, e := range s.logs {
		if e.memory == nil {
			continue
		}
		s.unclean[e.dir] = e.memory.folder
		e.dir.startOffsets[tp] = e.log.StartOffset()
		s.away[tp] = &away{dir: e.dir}
		_ = e.log.Abandon() // it never fails
		delete(s.logs, tp)
	}
}

// WriteDown opens the logs again that are in memory, where there is room for what they have to write. The scheduler
// calls it now and then.
func (s *Set) WriteDown() {
	waiting := s.inMemory()
	for tp, e := range waiting {
		if err := s.dropDeleted(e); err != nil {
			s.fail(e.dir, fmt.Errorf("remove deleted segments of %s: %w", tp, err))
			continue
		}
		if s.isCramped(e.dir) {
			continue
		}
		if err := s.writeDown(tp, e); err != nil {
			s.fail(e.dir, fmt.Errorf("load %s: %w", tp, err))
		}
	}
	if len(s.inMemory()) < len(waiting) {
		s.Checkpoint() // or deleted records would be there again after a crash
	}
}

func (s *Set) writeDown(tp checkpoint.TopicPartition, e *entry) error {
	start := e.log.StartOffset()
	if err := e.log.Abandon(); err != nil {
		return err
	}
	a, err := s.assignment(*e.memory, s.assign)
	if err != nil {
		return s.unlessGone(tp, e, err)
	}
	whole := e.dir.wholeOf(e.memory.path())
	o := s.logOptions(*e.memory, whole, a)
	o.Clean, o.StartOffset = false, max(o.StartOffset, start)
	next := &entry{dir: e.dir, whole: whole}
	next.log, err = commitlog.Open(o)
	if vfs.IsFull(err) {
		next, err = s.openInMemory(*e.memory, a, start)
	}
	if err != nil {
		return s.unlessGone(tp, e, err)
	}
	s.mu.Lock()
	held := s.logs[tp] == e
	if held {
		s.logs[tp] = next
	}
	s.mu.Unlock()
	if !held { // the partition was deleted meanwhile
		return next.log.Abandon()
	}
	if next.memory == nil {
		s.opts.Logger.Info("the disk has room again for a partition", "partition", tp.String(), "dir", e.dir.path)
	}
	if s.opts.Online != nil {
		s.opts.Online(e.dir.path, []checkpoint.TopicPartition{tp})
	}
	return nil
}

// unlessGone passes on an error, unless the partition was deleted meanwhile.
func (s *Set) unlessGone(tp checkpoint.TopicPartition, e *entry, err error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.logs[tp] != e {
		return nil
	}
	return err
}

// dropDeleted removes the segments from the disk that retention, or a deletion of records, has taken out of a log in
// memory: that makes the room. The last one stays: it says where the log ends.
func (s *Set) dropDeleted(e *entry) error {
	first, dir := e.log.FirstBaseOffset(), e.log.Dir()
	if first == e.first {
		return nil
	}
	entries, err := s.opts.FS.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the partition was deleted
	}
	if err != nil {
		return err
	}
	last := int64(-1)
	for _, one := range entries {
		if base, kind := segmentFile(one.Name()); kind == segment.LogSuffix {
			last = max(last, base)
		}
	}
	for _, one := range entries {
		base, kind := segmentFile(one.Name())
		if kind == "" || base < e.first || base >= min(first, last) {
			continue
		}
		if err := s.opts.FS.Remove(filepath.Join(dir, one.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// segmentFile takes the name of a segment's file apart; kind is "" for other names.
func segmentFile(name string) (base int64, kind string) {
	digits, suffix, _ := strings.Cut(name, ".")
	base, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || len(digits) != 20 || base < 0 {
		return 0, ""
	}
	return base, "." + suffix
}

// isCramped tells whether a disk is known to have next to no room.
func (s *Set) isCramped(d *directory) bool {
	free, known, err := vfs.FreeBytes(s.opts.FS, d.path)
	return err == nil && known && free < roomWanted
}

// removalDelay is how long files that are deleted stay. On a full disk they go at once.
func (s *Set) removalDelay(d *directory, delay time.Duration) time.Duration {
	if s.isCramped(d) {
		return 0
	}
	return delay
}
