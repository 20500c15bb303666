package segment

import (
	"math"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/vfs"
)

// releaseBytes is the unit in which pages are released. It is a multiple of the largest group of pages (folio) that
// Linux caches together, because the kernel keeps a group that a range covers only in part.
const releaseBytes = 4 << 20

// ColdPages holds the pages of a segment's files that were not cached when a job began to read it. The job releases
// them afterwards, so that it displaces neither indexes nor recent records from the page cache. Direct I/O would have
// the same effect, but would also read cached data from the disk.
//
// Every call requires a reference on the segment. Errors are ignored, because they affect only the cache. The zero
// value releases nothing.
type ColdPages struct {
	s        *Segment
	log      filecache.Uncached
	indexes  map[string]filecache.Uncached // by path
	released int64                         // the position in the log up to which ReleaseBefore has released pages
}

// ColdPages must precede the job's first read, because the kernel reads ahead.
func (s *Segment) ColdPages() ColdPages {
	c := s.coldLogPages()
	if len(c.log) == 0 { // the indexes of a cached log are worth keeping
		return c
	}
	c.indexes = map[string]filecache.Uncached{}
	names := []string{s.summary.path()}
	for _, kind := range fileKinds[1:] {
		names = append(names, s.path(kind))
	}
	for _, name := range names {
		c.withIndex(name, func(f vfs.File) {
			if info, err := f.Stat(); err == nil {
				c.indexes[name] = filecache.FindUncached(f, info.Size())
			}
		})
	}
	return c
}

// coldLogPages is like ColdPages, but leaves the indexes in the cache.
func (s *Segment) coldLogPages() ColdPages {
	c := ColdPages{s: s}
	if size, err := s.Size(); err == nil {
		c.withLog(func(f vfs.File) { c.log = filecache.FindUncached(f, size) })
	}
	return c
}

// coldPagesOfCheck is for a pass over the log that checks or builds an index. It releases nothing in an offline tool or
// in a small log, whose user is about to read the same pages.
func (s *Segment) coldPagesOfCheck() ColdPages {
	if !s.defersChecks() {
		return ColdPages{}
	}
	return s.coldLogPages()
}

// Segment returns nil for the zero value.
func (c *ColdPages) Segment() *Segment { return c.s }

// ReleaseBefore releases most pages of the log before pos. It is cheap enough to be called for every batch.
func (c *ColdPages) ReleaseBefore(pos int64) {
	if pos -= pos % releaseBytes; pos > c.released {
		c.releaseLog(c.released, pos)
		c.released = pos
	}
}

// Release releases the remaining pages, and resets c to the zero value.
func (c *ColdPages) Release() {
	// The fingerprint of a seal or an index reads the first and the last header again.
	c.releaseLog(0, min(releaseBytes, c.released))
	c.releaseLog(max(c.released-releaseBytes, 0), math.MaxInt64)
	for name, pages := range c.indexes {
		c.withIndex(name, func(f vfs.File) { pages.Evict(f, 0, math.MaxInt64) })
	}
	*c = ColdPages{}
}

func (c *ColdPages) releaseLog(pos, end int64) {
	if len(c.log) > 0 {
		c.withLog(func(f vfs.File) { c.log.Evict(f, pos, end) })
	}
}

func (c *ColdPages) withLog(use func(vfs.File)) {
	if f, err := c.s.Pin(); err == nil {
		defer c.s.Unpin()
		use(f)
	}
}

func (c *ColdPages) withIndex(name string, use func(vfs.File)) {
	if f, err := c.s.env.Files.FS().Open(name); err == nil {
		defer f.Close()
		use(f)
	}
}
