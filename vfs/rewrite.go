package vfs

import (
	"errors"
	"os"
	"slices"
	"syscall"
)

// On a copy-on-write file system, a rewrite needs free space.

// MinPageBytes divides the page size of every supported system.
const MinPageBytes = 4096

// rewritePiece is about the most that a [Rewriter] reads and writes at once, in bytes.
const rewritePiece = 256 << 10

// Rewriter makes the next Sync cover bytes that an earlier process wrote. After a failed write-back, Linux keeps the
// pages readable but marks them as clean, and nothing shows afterwards which pages those are.
//
// A page that is not cached will be read from the disk, so it is skipped. After a reboot, that applies to all pages.
type Rewriter struct {
	file   File
	size   int64
	cached func(pos int64) bool
	buf    []byte
}

// NewRewriter notes which pages of a file are cached, so call it before reading the file. Where the system cannot tell,
// all pages count as cached. The file must stay open for reading and writing, and must have no other writer.
func NewRewriter(f File) (*Rewriter, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	r := &Rewriter{file: f, size: info.Size()}
	if _, inOverlay := info.(overlayInfo); inOverlay {
		r.size = 0 // its writes never reach the disk
	} else if inMemory := asMemFile(f); inMemory != nil {
		r.cached = inMemory.cachedPages()
	} else if fd, ok := f.Fd(); ok {
		r.cached = cachedPages(int(fd), r.size)
	}
	if r.cached == nil {
		r.cached = func(int64) bool { return true }
	}
	return r, nil
}

// Rewrite writes the bytes [from, to) again, unchanged. It skips those that are unreadable.
func (r *Rewriter) Rewrite(from, to int64) error {
	nextPage := func(pos int64) int64 { return min(pos-pos%MinPageBytes+MinPageBytes, to) }
	for to = min(to, r.size); from < to; {
		end := from
		for end < to && end-from < rewritePiece && r.cached(end) {
			end = nextPage(end)
		}
		if end == from {
			from = nextPage(from)
			continue
		}
		r.buf = slices.Grow(r.buf, int(end-from))
		n, err := r.file.ReadAt(r.buf[:end-from], from)
		if errors.Is(err, syscall.EIO) {
			end = nextPage(from + int64(n)) // skips the unreadable page
		} else if int64(n) < end-from {
			return err
		}
		if _, err := r.file.WriteAt(r.buf[:n], from); err != nil {
			return err
		}
		from = end
	}
	return nil
}

// RewriteFile applies a [Rewriter] to a whole file, and optionally syncs it.
func RewriteFile(fsys FS, name string, sync bool) error {
	f, err := fsys.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	r, err := NewRewriter(f)
	if err == nil {
		err = r.Rewrite(0, r.size)
	}
	if err == nil && sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
