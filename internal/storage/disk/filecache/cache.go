// Package filecache limits the number of open file descriptors. A [File] opens its descriptor on demand, and the
// [Cache] closes descriptors that were not used recently, so a broker can have more segments than it may open files.
//
// Lock order: File.mu, then Cache.mu.
package filecache

import (
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/vfs"
)

// Cache limits the number of descriptors that its files keep open. It evicts with the clock algorithm, which spares a
// file that was used since the hand last passed it.
//
// A file in use (between [File.Acquire] and [File.Release]) is never closed, so the limit can be exceeded for a while.
type Cache struct {
	fsys vfs.FS

	mu    locks.Mutex
	limit int
	ring  []*File // files with an open descriptor
	hand  int     // the index in ring at which the next search for a file to close begins

	inUse, opens, evictions atomic.Int64
}

// Stats holds the counters of a [Cache].
type Stats struct {
	Open      int   // descriptors open now
	InUse     int   // open descriptors that are acquired
	Limit     int   // see SetLimit
	Opens     int64 // files opened since startup
	Evictions int64 // descriptors closed to make room
}

// New returns a cache of at most limit descriptors on fsys. A limit below 1 counts as 1.
func New(fsys vfs.FS, limit int) *Cache {
	c := &Cache{limit: max(limit, 1)}
	c.fsys = c.Yielding(fsys)
	return c
}

// Yielding wraps another file system, so that it gets descriptors from the cache as [Cache.FS] does.
func (c *Cache) Yielding(fsys vfs.FS) vfs.FS {
	return vfs.Patient(fsys, func(int) bool { return c.Spare(spareAtOnce) > 0 })
}

// spareAtOnce is the number of files to close when the process runs out of descriptors. It is more than one because
// other goroutines are probably short of descriptors too.
const spareAtOnce = 16

// FS returns the file system of the cache. If a call on it fails for lack of descriptors, it closes idle files of the
// cache and tries again.
func (c *Cache) FS() vfs.FS { return c.fsys }

// Stats returns the current counters.
func (c *Cache) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Stats{Open: len(c.ring), InUse: int(c.inUse.Load()), Limit: c.limit, Opens: c.opens.Load(),
		Evictions: c.evictions.Load()}
}

// SetLimit changes the limit, and closes idle files above it.
func (c *Cache) SetLimit(n int) {
	c.mu.Lock()
	c.limit = max(n, 1)
	victims := c.victims(c.limit)
	c.mu.Unlock()
	c.close(victims)
}

// Spare closes up to n idle files to free their descriptors, and returns how many it closed.
func (c *Cache) Spare(n int) int {
	c.mu.Lock()
	victims := c.victims(max(len(c.ring)-n, 0))
	c.mu.Unlock()
	c.close(victims)
	return len(victims)
}

// Crowded reports whether half of the limit is in use. Callers should then not keep a file acquired for long, because
// the other half is reserved for short operations.
func (c *Cache) Crowded() bool {
	inUse := c.inUse.Load()
	if inUse < crowdedFrom {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return inUse >= int64(c.limit/2)
}

// With fewer than crowdedFrom files in use, the cache is not crowded, however low its limit is.
const crowdedFrom = 8

// File returns a handle without touching the disk. flag is os.O_RDONLY or os.O_RDWR. With os.O_CREATE, the first use
// creates a missing file.
func (c *Cache) File(name string, flag int) *File {
	return &File{cache: c, name: name, flag: flag}
}

// DisposableFile is like File, for a file that is never synced. The cache does not hold its inode.
func (c *Cache) DisposableFile(name string, flag int) *File {
	return &File{cache: c, name: name, flag: flag, disposable: true}
}

// add registers a file that was just opened, and closes others above the limit. The caller holds f.mu, which keeps f
// itself from being evicted.
func (c *Cache) add(f *File) {
	c.opens.Add(1)
	c.mu.Lock()
	f.slot = len(c.ring)
	c.ring = append(c.ring, f)
	victims := c.victims(c.limit)
	c.mu.Unlock()
	c.close(victims)
}

// close closes and unlocks the files that victims has returned. The caller does not hold mu.
func (c *Cache) close(victims []*File) {
	for _, v := range victims {
		v.evictLocked()
		v.mu.Unlock()
		c.evictions.Add(1)
	}
}

// victims shrinks the ring to limit files, and returns the removed ones locked. It gives up after two rounds, because
// the remaining files are then in use. It uses TryLock, because waiting would violate the lock order.
func (c *Cache) victims(limit int) []*File {
	var out []*File
	for tries := 2 * len(c.ring); len(c.ring) > limit && tries > 0; tries-- {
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
