// Package filecache limits the number of open file descriptors. A [File] opens its descriptor on demand, and the
// [Cache] closes descriptors that were not used recently, so a broker can have more segments than it may open files.
//
// Lock order: File.mu, then Cache.mu.
package filecache

import (
	"sync"
	"sync/atomic"

	"tidemark/vfs"
)

// Cache bounds the number of descriptors that log segments keep open. It
// replaces by the clock rule: a file used since the hand last passed is spared.
//
// Files in use (between [File.Acquire] and [File.Release]) are never closed, so
// the limit is exceeded while more than that many are in use at once.
type Cache struct {
	fsys vfs.FS

	mu    sync.Mutex
	limit int
	ring  []*File // files with an open descriptor
	hand  int

	inUse, opens, evictions atomic.Int64
}

// Stats counts what a [Cache] did.
type Stats struct {
	Open      int   // descriptors open now
	InUse     int   // those of them that cannot be closed now
	Limit     int   // descriptors wanted at most
	Opens     int64 // files opened since the start
	Evictions int64 // descriptors closed to make room
}

// New makes a cache of at most limit descriptors on fsys; a limit below
// 1 counts as 1.
func New(fsys vfs.FS, limit int) *Cache {
	c := &Cache{limit: max(limit, 1)}
	c.fsys = vfs.Patient(fsys, func(int) bool { return c.Spare(spareAtOnce) > 0 })
	return c
}

// spareAtOnce is how many files are closed when there is no descriptor: more than one, for others lack them too.
const spareAtOnce = 16

// FS is the file system that the files are opened on. When there is no descriptor
// for a call, it closes files of the cache that are not in use.
func (c *Cache) FS() vfs.FS { return c.fsys }

// Stats reads the counters.
func (c *Cache) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Stats{Open: len(c.ring), InUse: int(c.inUse.Load()), Limit: c.limit, Opens: c.opens.Load(),
		Evictions: c.evictions.Load()}
}

// SetLimit changes how many descriptors are wanted at most, and closes what is above.
func (c *Cache) SetLimit(n int) {
	c.mu.Lock()
	c.limit = max(n, 1)
	victims := c.victims(c.limit)
	c.mu.Unlock()
	c.close(victims)
}

// Spare closes up to n descriptors that are not in use, for others to have them, and returns how many.
func (c *Cache) Spare(n int) int {
	c.mu.Lock()
	victims := c.victims(max(len(c.ring)-n, 0))
	c.mu.Unlock()
	c.close(victims)
	return len(victims)
}

// Crowded says that so many files are in use that another one should be given back at once: half of the limit is left
// to those who hold a few files for a moment.
func (c *Cache) Crowded() bool {
	inUse := c.inUse.Load()
	if inUse < crowdedFrom {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return inUse >= int64(c.limit/2)
}

// crowdedFrom is a number of files in use that is none too many for any limit.
const crowdedFrom = 8

// File names a file without touching the disk. flag is os.O_RDONLY or os.O_RDWR,
// with os.O_CREATE when the first use shall create an absent file.
func (c *Cache) File(name string, flag int) *File {
	return &File{cache: c, name: name, flag: flag}
}

// add takes in a file that was just opened and closes others above the limit.
// The caller holds f.mu, which protects f from being chosen.
func (c *Cache) add(f *File) {
	c.opens.Add(1)
	c.mu.Lock()
	f.slot = len(c.ring)
	c.ring = append(c.ring, f)
	victims := c.victims(c.limit)
	c.mu.Unlock()
	c.close(victims)
}

func (c *Cache) close(victims []*File) {
	for _, v := range victims {
		_ = v.closeLocked() // kept in v
		v.mu.Unlock()
		c.evictions.Add(1)
	}
}

// victims takes files out of the ring until it has no more than most, and
// returns them locked. It gives up after two rounds: then the others are in use.
// Locks are only tried, because a File's lock comes before the cache's.
func (c *Cache) victims(most int) []*File {
	var out []*File
	for tries := 2 * len(c.ring); len(c.ring) > most && tries > 0; tries-- {
		if c.hand >= len(c.ring) {
			c.hand = 0
		}
		f := c.ring[c.hand]
		if !f.mu.TryLock() {
			c.hand++
			continue
		}
		if f.pins > 0 || f.used {
			f.used = false
			f.mu.Unlock()
			c.hand++
			continue
		}
		c.unlink(f)
		out = append(out, f)
	}
	return out
}

// unlink removes a file from the ring; the last one takes its slot.
func (c *Cache) unlink(f *File) {
	last := c.ring[len(c.ring)-1]
	c.ring[f.slot] = last
	last.slot = f.slot
	c.ring[len(c.ring)-1] = nil
	c.ring = c.ring[:len(c.ring)-1]
}

func (c *Cache) remove(f *File) {
	c.mu.Lock()
	c.unlink(f)
	c.mu.Unlock()
}
