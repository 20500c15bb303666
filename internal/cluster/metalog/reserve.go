package metalog

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/vfs"
)

// The disks of a cluster hold the same replicas, so they fill together. A voter therefore keeps room for its log and
// for quorum-state, without which nobody could commit the deletion that frees space.

const (
	// The reserve is a share of the disk, within these bounds.
	reserveShare                     = 32
	minReserveBytes, maxReserveBytes = 256 << 10, 4 << 20

	// blockBytes is the unit in which the reserve grows.
	blockBytes = 4 << 10
	// writeOverhead is the room that a write may need besides its bytes, for indexes and new files.
	writeOverhead = 32 << 10
	// refillInterval is the pause between two attempts to make the reserve whole.
	refillInterval = time.Second

	// reserveName is the name of the file between its creation and its removal. Kafka ignores it.
	reserveName = "reserve.deleted"
)

// reserve is room on the disk, in a file that is open but has no name. The end of the process frees it for the next.
type reserve struct {
	log        *Log
	goal, held atomic.Int64 // in bytes; the goal is 0 while no reserve is kept

	mu      sync.Mutex // guards the fields below, and the changes of those above
	file    vfs.File   // nil while nothing is held
	waiting bool       // a refill is scheduled
	warned  bool
}

// LowOnSpace reports whether the disk is full and less than half of the reserve is left. It never blocks.
func (c *Copy) LowOnSpace() bool {
	return c.InMemory() || 2*c.reserve.held.Load() < c.reserve.goal.Load()
}

// WriteState is [Log.WriteState] with the help of the reserve.
func (c *Copy) WriteState(s State) error {
	return c.reserve.spend(0, func() error { return c.Log.WriteState(s) })
}

// Close frees the reserve, syncs the log and closes it.
func (c *Copy) Close() error {
	c.reserve.free()
	return c.Log.Close()
}

// Abandon frees the reserve, and closes the log as a crash would.
func (c *Copy) Abandon() error {
	c.reserve.free()
	return c.Log.Abandon()
}

// keep takes as much of the reserve as fits, and the rest when there is room.
func (r *reserve) keep() {
	o := r.log.o
	if !o.Reserve || r.goal.Load() > 0 {
		return
	}
	goal := int64(maxReserveBytes)
	if total, known, _ := vfs.TotalBytes(o.FS, r.log.dir); known { // a disk that cannot tell gets the usual size
		goal = min(max(total/reserveShare, minReserveBytes), goal)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.goal.Store(goal)
	r.refill()
}

func (r *reserve) free() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.goal.Store(0)
	r.shrink(r.held.Load())
}

// spend runs a write of about size bytes, which a full disk must leave without effect. It gives up room until the write
// fits. Producers take whatever stays free, so it takes the rest back at once.
func (r *reserve) spend(size int, write func() error) (err error) {
	if held := r.held.Load(); held == 0 || r.log.InMemory() {
		return write()
	} else if held >= r.goal.Load() { // otherwise the disk is known to be full
		if err = write(); !vfs.IsFull(err) {
			return err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.refill()
	for step := int64(size) + writeOverhead; ; step *= 2 {
		r.shrink(step)
		if err = write(); !vfs.IsFull(err) || r.file == nil {
			return err
		}
	}
}

// shrink gives up some bytes. With the last of them goes the file, because a disk can also run out of inodes.
func (r *reserve) shrink(bytes int64) {
	left := max(r.held.Load()-bytes, 0) / blockBytes * blockBytes
	if r.file != nil && (left == 0 || r.file.Truncate(left) != nil) {
		_ = r.file.Close() // it holds nothing of value
		r.file, left = nil, 0
	}
	r.held.Store(left)
}

// refill grows the reserve, and tries again later until it is whole. A log in memory needs the room first.
func (r *reserve) refill() {
	var err error
	if !r.log.InMemory() {
		err = r.grow()
	}
	o, short := r.log.o, r.held.Load() < r.goal.Load()
	switch {
	case err != nil && !r.warned:
		o.Logger.Warn("the disk is full: the metadata log lives on its reserve, so that topics can still be deleted",
			"dir", r.log.dir, "bytes_left", r.held.Load(), "error", err)
		r.warned = true
	case !short && r.warned && r.goal.Load() > 0:
		o.Logger.Info("the metadata log has its whole reserve again", "dir", r.log.dir)
		r.warned = false
	}
	if short && !r.waiting && o.After != nil {
		r.waiting = true
		o.After(refillInterval, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.waiting = false
			r.refill()
		})
	}
}

// grow writes random bytes, because some file systems compress zeros and only pretend to preallocate.
func (r *reserve) grow() error {
	const largestStep = 256 << 10
	var noise []byte
	for step := int64(blockBytes); r.held.Load() < r.goal.Load(); {
		if err := r.open(); err != nil {
			return err
		}
		if int64(len(noise)) < step {
			noise = make([]byte, step)
			rand.Read(noise)
		}
		_, err := r.file.WriteAt(noise[:min(step, r.goal.Load()-r.held.Load())], r.held.Load())
		if err == nil {
			r.held.Store(min(r.held.Load()+step, r.goal.Load()))
			step = min(2*step, largestStep)
			continue
		}
		if r.shrink(0); step == blockBytes { // cuts what was written in part
			return err
		}
		step = blockBytes
	}
	return nil
}

func (r *reserve) open() error {
	if r.file != nil {
		return nil
	}
	name := filepath.Join(r.log.dir, reserveName)
	file, err := r.log.o.FS.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := r.log.o.FS.Remove(name); err != nil {
		return errors.Join(err, file.Close())
	}
	r.file = file
	return nil
}
