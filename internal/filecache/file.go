package filecache

import (
	"os"
	"sync"

	"tidemark/vfs"
)

// File is a file whose descriptor comes and goes. It may be used by several
// goroutines at once.
//
// Bytes written through a descriptor that was closed since are as safe as any
// others: they are in the page cache of the system, and Sync through a new
// descriptor covers the whole file. A close that fails is reported by the next
// Sync.
type File struct {
	cache *Cache
	slot  int // in cache.ring; guarded by cache.mu

	mu       sync.Mutex
	name     string
	flag     int
	fd       vfs.File // nil when closed
	pins     int
	used     bool  // since the clock's hand passed
	closing  bool  // close at the last Release
	closeErr error // of a descriptor closed with writes not yet synced
}

// Name is the path at present.
func (f *File) Name() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.name
}

// Acquire opens the file unless it is open, and keeps it open until Release.
// Errors are those of vfs.FS.OpenFile, fs.ErrNotExist among them.
func (f *File) Acquire() (vfs.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fd == nil {
		fd, err := f.cache.fsys.OpenFile(f.name, f.flag, 0o644)
		if err != nil {
			return nil, err
		}
		// A later open must not bring back a file that was removed meanwhile.
		f.flag &^= os.O_CREATE | os.O_TRUNC | os.O_EXCL
		f.fd = fd
		f.cache.add(f)
	}
	if f.pins++; f.pins == 1 {
		f.cache.inUse.Add(1)
	}
	f.used, f.closing = true, false
	return f.fd, nil
}

// CreateOnNextUse lets the next opening create the file. A file that is open
// already is not touched.
func (f *File) CreateOnNextUse() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.flag |= os.O_CREATE
}

// Release ends one Acquire.
func (f *File) Release() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pins <= 0 {
		panic("filecache: File.Release without Acquire: " + f.name)
	}
	if f.pins--; f.pins > 0 {
		return
	}
	f.cache.inUse.Add(-1)
	if f.closing {
		_ = f.dropLocked() // kept in f
	}
}

// Close closes the descriptor, at once or when the last user releases it. The
// File stays usable: the next use opens it again. The error is that of a close
// that happened now.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fd == nil {
		return nil
	}
	if f.pins > 0 {
		f.closing = true
		return nil
	}
	return f.dropLocked()
}

func (f *File) dropLocked() error {
	f.cache.remove(f)
	return f.closeLocked()
}

func (f *File) closeLocked() error {
	err := f.fd.Close()
	f.fd, f.closing = nil, false
	if err != nil && f.closeErr == nil {
		f.closeErr = err
	}
	return err
}

// ReadAt reads as io.ReaderAt.
func (f *File) ReadAt(p []byte, off int64) (int, error) {
	fd, err := f.Acquire()
	if err != nil {
		return 0, err
	}
	defer f.Release()
	return fd.ReadAt(p, off)
}

// WriteAt writes as io.WriterAt.
func (f *File) WriteAt(p []byte, off int64) (int, error) {
	fd, err := f.Acquire()
	if err != nil {
		return 0, err
	}
	defer f.Release()
	return fd.WriteAt(p, off)
}

// Truncate cuts the file to size bytes or extends it with zeros.
func (f *File) Truncate(size int64) error {
	fd, err := f.Acquire()
	if err != nil {
		return err
	}
	defer f.Release()
	return fd.Truncate(size)
}

// Size is the length in bytes on disk.
func (f *File) Size() (int64, error) {
	fd, err := f.Acquire()
	if err != nil {
		return 0, err
	}
	defer f.Release()
	info, err := fd.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Sync makes all bytes written so far durable, whatever descriptor wrote them. It
// also reports, once and for all later calls, that closing a descriptor failed.
func (f *File) Sync() error {
	fd, err := f.Acquire()
	if err != nil {
		return err
	}
	defer f.Release()
	if err := fd.Sync(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.closeErr
}

// Rename moves the file on disk. Descriptors in use stay valid.
func (f *File) Rename(newName string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.cache.fsys.Rename(f.name, newName); err != nil {
		return err
	}
	f.name = newName
	return nil
}

// SetName tells that somebody else renamed the file or the folder it is in.
func (f *File) SetName(newName string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.name = newName
}
