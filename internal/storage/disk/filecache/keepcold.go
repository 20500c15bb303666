package filecache

import (
	"io/fs"
	"math"
	"os"

	"tidemark/internal/base/locks"
	"tidemark/vfs"
)

// ColdFS is a file system whose reads leave the page cache as they found it: a file evicts the pages that its own
// reads have loaded, and no others. A diagnosis reads through it, so that it neither changes what it measures nor
// displaces a broker's indexes.
type ColdFS struct{ vfs.FS }

// KeepCold wraps a file system in a [ColdFS].
func KeepCold(fsys vfs.FS) vfs.FS { return ColdFS{fsys} }

// Open implements [vfs.FS].
func (c ColdFS) Open(name string) (vfs.File, error) { return keepCold(c.FS.Open(name)) }

// OpenFile implements [vfs.FS]. A file that may be written is not wrapped.
func (c ColdFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if flag&(os.O_WRONLY|os.O_RDWR) != 0 {
		return c.FS.OpenFile(name, flag, perm)
	}
	return keepCold(c.FS.OpenFile(name, flag, perm))
}

// FreeBytes implements [vfs.FreeBytes].
func (c ColdFS) FreeBytes(dir string) (int64, bool, error) { return vfs.FreeBytes(c.FS, dir) }

// TotalBytes implements [vfs.TotalBytes].
func (c ColdFS) TotalBytes(dir string) (int64, bool, error) { return vfs.TotalBytes(c.FS, dir) }

// Locked implements [vfs.Locked].
func (c ColdFS) Locked(name string) (*vfs.LockedError, error) { return vfs.Locked(c.FS, name) }

func keepCold(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	fd, ok := f.Fd()
	if !ok {
		return f, nil
	}
	disableReadAhead(fd) // the file must know every page that it loads
	return &coldFile{File: f}, nil
}

const (
	// maxLoadedBytes is how much a file keeps cached, so that small reads of one page need the disk only once.
	maxLoadedBytes = 8 << 20
	// After sequentialBytes of consecutive reads, a file reads up to aheadBytes ahead. It asks for them in pieces of
	// adviceBytes, because the kernel may ignore the rest of a longer range.
	sequentialBytes = 256 << 10
	aheadBytes      = 4 << 20
	adviceBytes     = 128 << 10
)

type coldFile struct {
	vfs.File

	mu          locks.Mutex
	loaded      Uncached // what this file's reads have loaded
	loadedBytes int64
	run         byteRange // the latest consecutive reads
	aheadEnd    int64     // the pages from run.end to here may still be on their way from the disk
}

// staysCold reports whether f reads from a coldFile, which would not know about pages that others load for it.
func staysCold(f vfs.File) bool {
	if wrapper, ok := f.(interface{ Unwrap() vfs.File }); ok {
		return staysCold(wrapper.Unwrap())
	}
	_, ok := f.(*coldFile)
	return ok
}

func (f *coldFile) ReadAt(p []byte, pos int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if pos < f.run.pos || pos > f.run.end {
		f.awaitAhead()
		f.run = byteRange{pos, pos}
	}
	if f.loadedBytes >= maxLoadedBytes {
		f.evictExcept(pos-pos%pageSize, max(f.aheadEnd, pos)+pageSize)
	}
	cold := findUncached(f.File, pos, int64(len(p)))
	n, err := f.File.ReadAt(p, pos)
	end := pos + int64(n)
	f.remember(cold, end)
	if f.run.end-f.run.pos >= sequentialBytes && f.aheadEnd < end+aheadBytes/2 {
		f.readAhead(max(f.aheadEnd, end), end+aheadBytes)
	}
	f.run.end = max(f.run.end, end)
	return n, err
}

// remember adds the cold pages that begin before end. A broker may append to those beyond the end of the file.
func (f *coldFile) remember(cold Uncached, end int64) {
	for _, r := range cold {
		if r.end = min(r.end, (end+pageSize-1)/pageSize*pageSize); r.pos < r.end {
			f.loaded = append(f.loaded, r)
			f.loadedBytes += r.end - r.pos
		}
	}
}

func (f *coldFile) readAhead(pos, end int64) {
	info, err := f.Stat()
	if err != nil || info.Size() <= pos {
		return
	}
	f.aheadEnd = min(end, info.Size())
	cold := findUncached(f.File, pos, f.aheadEnd-pos)
	f.remember(cold, f.aheadEnd)
	for _, r := range cold {
		for at := r.pos; at < r.end; at += adviceBytes {
			_ = WillNeed(f.File, at, min(adviceBytes, r.end-at)) // the reads work without it
		}
	}
}

// awaitAhead returns when the pages of readAhead have arrived, and so can be evicted.
func (f *coldFile) awaitAhead() {
	for _, r := range f.loaded {
		if pos, end := max(r.pos, f.run.end), min(r.end, f.aheadEnd); pos < end {
			_, _ = f.File.ReadAt(make([]byte, end-pos), pos) // an error affects only the cache
		}
	}
	f.aheadEnd = 0
}

// evictExcept evicts the loaded pages outside [pos, end).
func (f *coldFile) evictExcept(pos, end int64) {
	end -= end % pageSize
	loaded := f.loaded
	loaded.Evict(f.File, 0, pos)
	loaded.Evict(f.File, end, math.MaxInt64)
	f.loaded = nil
	f.loadedBytes = 0
	for _, r := range loaded {
		if r = (byteRange{max(r.pos, pos), min(r.end, end)}); r.pos < r.end {
			f.loaded = append(f.loaded, r)
		}
	}
}

func (f *coldFile) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.awaitAhead()
	f.evictExcept(0, 0)
	return f.File.Close()
}
