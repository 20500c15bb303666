package filecache

import (
	"os"

	"tidemark/vfs"
)

var pageSize = int64(os.Getpagesize())

// Uncached lists the parts of a file that were not in the page cache before somebody read it.
type Uncached []byteRange

type byteRange struct{ pos, end int64 }

// FindUncached examines the first size bytes of a file. The result is empty if the system does not show its page cache.
func FindUncached(f vfs.File, size int64) Uncached { return findUncached(f, 0, size) }

// findUncached examines the pages that overlap n bytes at start.
func findUncached(f vfs.File, start, n int64) (u Uncached) {
	fd, ok := f.Fd()
	if !ok {
		return nil
	}
	pages, _ := Residency(fd, start, n)
	for i, cached := range pages {
		switch pos := (start/pageSize + int64(i)) * pageSize; {
		case cached != 0:
		case len(u) > 0 && u[len(u)-1].end == pos:
			u[len(u)-1].end += pageSize
		default:
			u = append(u, byteRange{pos, pos + pageSize})
		}
	}
	return u
}

// Evict removes those parts from the page cache, as far as they lie in [pos, end).
func (u Uncached) Evict(f vfs.File, pos, end int64) {
	fd, ok := f.Fd()
	for _, r := range u {
		if from, to := max(r.pos, pos), min(r.end, end); ok && from < to {
			dontNeed(fd, from, to-from)
		}
	}
}
