package vfs

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"sync/atomic"
)

// overlayFile is an open file of an [Overlay]. Modified pages are in memory, and the rest is read from the base file.
type overlayFile struct {
	overlay *overlay
	name    string
	node    *overlayNode
	base    File // nil if there is no backing file
	closed  atomic.Bool
}

func (f *overlayFile) Close() error {
	if !f.closed.Swap(true) {
		f.overlay.unuse(f.name, f.node)
	}
	if f.base == nil {
		return nil
	}
	return f.base.Close()
}

func (f *overlayFile) Stat() (fs.FileInfo, error) { return f.node.info(filepath.Base(f.name)), nil }

// Fd returns the descriptor of the base file as long as no byte has been changed, and none afterwards. A caller that
// reads no further than the size from Stat gets the correct bytes, even if data is appended later.
func (f *overlayFile) Fd() (uintptr, bool) {
	n := f.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if f.base == nil || len(n.pages) > 0 || n.size > n.baseBytes {
		return 0, false
	}
	return f.base.Fd()
}

// Unwrap returns the file whose descriptor Fd returns.
func (f *overlayFile) Unwrap() File { return f.base }

func (f *overlayFile) Sync() error { return nil }

// ReadAt reads modified pages from memory and all others from the base file.
func (f *overlayFile) ReadAt(p []byte, off int64) (int, error) {
	n := f.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if off < 0 || off >= n.size {
		return 0, io.EOF
	}
	var eof error
	if rest := n.size - off; int64(len(p)) > rest {
		p = p[:rest]
		eof = io.EOF
	}
	if len(n.pages) == 0 {
		baseBytes := n.baseBytes
		n.mu.Unlock() // so that a slow disk does not block other goroutines
		err := f.readBase(p, off, baseBytes)
		n.mu.Lock()
		if err != nil {
			return 0, err
		}
		return len(p), eof
	}
	for done := 0; done < len(p); {
		at := off + int64(done)
		number := at / overlayPage
		inPage := int(at % overlayPage)
		part := p[done:min(len(p), done+overlayPage-inPage)]
		if page := n.pages[number]; page != nil {
			copy(part, page[inPage:])
		} else if err := f.readBase(part, at, n.baseBytes); err != nil {
			return done, err
		}
		done += len(part)
	}
	return len(p), eof
}

// readBase reads from base, of which only the first baseBytes are visible. The rest reads as zeros.
func (f *overlayFile) readBase(p []byte, off, baseBytes int64) error {
	visible := min(max(baseBytes-off, 0), int64(len(p)))
	clear(p[visible:])
	if visible == 0 || f.base == nil {
		clear(p)
		return nil
	}
	n, err := f.base.ReadAt(p[:visible], off)
	if int64(n) < visible && errors.Is(err, io.EOF) { // the file was truncated in base meanwhile
		clear(p[n:])
		return nil
	}
	if int64(n) == visible {
		return nil
	}
	return err
}

// WriteAt changes pages in memory.
func (f *overlayFile) WriteAt(p []byte, off int64) (int, error) {
	n := f.node
	n.mu.Lock()
	defer n.mu.Unlock()
	n.kept = true
	if n.pages == nil {
		n.pages = make(map[int64][]byte)
	}
	for done := 0; done < len(p); {
		at := off + int64(done)
		number := at / overlayPage
		inPage := int(at % overlayPage)
		page := n.pages[number]
		if page == nil {
			page = make([]byte, overlayPage)
			if err := f.readBase(page, number*overlayPage, n.baseBytes); err != nil {
				return done, err
			}
			n.pages[number] = page
		}
		done += copy(page[inPage:], p[done:])
	}
	n.size = max(n.size, off+int64(len(p)))
	return len(p), nil
}

// Truncate changes the size of the file in memory.
func (f *overlayFile) Truncate(size int64) error {
	n := f.node
	n.mu.Lock()
	defer n.mu.Unlock()
	n.kept = n.kept || size != n.size
	if size < n.size {
		n.baseBytes = min(n.baseBytes, size)
		for number, page := range n.pages {
			switch start := number * overlayPage; {
			case start >= size:
				delete(n.pages, number)
			case start+overlayPage > size:
				clear(page[size-start:])
			}
		}
	}
	n.size = size
	return nil
}
