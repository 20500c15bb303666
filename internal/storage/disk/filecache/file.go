package filecache

import (
	"os"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/vfs"
)

// File is a handle that opens its descriptor on demand. It is safe for concurrent use.
//
// A Sync through a new descriptor covers the whole file, but reports a failed write-back only if the kernel still has
// the inode. The cache therefore holds the inode when it evicts a file with unsynced writes. If a close fails, the next
// Sync reports that too.
type File struct {
	cache      *Cache
	slot       int  // index in cache.ring; guarded by cache.mu
	disposable bool // see Cache.DisposableFile

	mu           locks.Mutex
	name         string
	flag         int
	fd           vfs.File // nil when closed
	pins         int      // calls of Acquire that have not been released
	used         bool     // the reference bit of the cache's clock algorithm
	closing      bool     // close at the last Release
	closeErr     error    // the first failed close, which may have lost writes
	retired      error    // see Retire
	releaseInode func()   // see vfs.HoldInode; nil unless the file is evicted
	syncedWrites uint32   // the value of writes when the last successful sync began

	writes atomic.Uint32 // counts the writes that have ended
}

// Name returns the current path.
func (f *File) Name() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.name
}

// Acquire opens the file if necessary, and keeps it open until Release. It returns the errors of vfs.FS.OpenFile,
// including fs.ErrNotExist.
func (f *File) Acquire() (vfs.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.retired != nil {
		return nil, f.retired
	}
	if f.fd == nil {
		fd, err := f.cache.fsys.OpenFile(f.name, f.flag, 0o644)
		if err != nil {
			return nil, err
		}
		// A later open must not bring back a file that was removed meanwhile.
		f.flag &^= os.O_CREATE | os.O_TRUNC | os.O_EXCL
		f.fd = fd
		f.releaseInodeLocked()
		f.cache.add(f)
	}
	if f.pins++; f.pins == 1 {
		f.cache.inUse.Add(1)
	}
	f.used = true
	f.closing = false
	return f.fd, nil
}

// CreateOnNextUse makes the next open create the file if it is missing. It does not affect an open descriptor.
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
		_ = f.dropLocked() // the next Sync reports the error
	}
}

// Close closes the descriptor now or, if it is in use, at the last Release. In that case it returns nil. The next use
// opens the file again.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fd == nil {
		f.releaseInodeLocked()
		return nil
	}
	if f.pins > 0 {
		f.closing = true
		return nil
	}
	return f.dropLocked()
}

// Retire closes the handle for good, before another file takes its name. Calls in progress finish on the old file, and
// later ones that need a descriptor return cause.
func (f *File) Retire(cause error) {
	f.mu.Lock()
	f.retired = cause
	f.mu.Unlock()
	_ = f.Close() // the content is no longer needed
}

// dropLocked takes the file out of the cache and closes its descriptor.
func (f *File) dropLocked() error {
	f.cache.remove(f)
	return f.closeLocked()
}

// evictLocked closes the descriptor of a file that the cache has already taken out of its ring.
func (f *File) evictLocked() {
	if !f.disposable && f.writes.Load() != f.syncedWrites {
		f.releaseInode = vfs.HoldInode(f.fd)
	}
	_ = f.closeLocked() // the next Sync reports the error
}

func (f *File) releaseInodeLocked() {
	if f.releaseInode != nil {
		f.releaseInode()
		f.releaseInode = nil
	}
}

func (f *File) closeLocked() error {
	err := f.fd.Close()
	f.fd = nil
	f.closing = false
	if err != nil && f.closeErr == nil {
		f.closeErr = err
	}
	return err
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, off int64) (int, error) {
	fd, err := f.Acquire()
	if err != nil {
		return 0, err
	}
	defer f.Release()
	return fd.ReadAt(p, off)
}

// WriteAt implements io.WriterAt.
func (f *File) WriteAt(p []byte, off int64) (int, error) {
	fd, err := f.Acquire()
	if err != nil {
		return 0, err
	}
	defer f.Release()
	defer f.writes.Add(1)
	return fd.WriteAt(p, off)
}

// Truncate shortens the file to size bytes or extends it with zeros.
func (f *File) Truncate(size int64) error {
	fd, err := f.Acquire()
	if err != nil {
		return err
	}
	defer f.Release()
	return fd.Truncate(size)
}

// Size returns the length of the file in bytes.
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

// Sync makes all writes durable, whichever descriptor made them. Once a close has failed, every Sync returns that
// error.
func (f *File) Sync() error {
	fd, err := f.Acquire()
	if err != nil {
		return err
	}
	defer f.Release()
	succeeded := f.BeginSync()
	if err := fd.Sync(); err != nil {
		return err
	}
	succeeded()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.closeErr
}

// BeginSync announces a sync of the file or of its whole file system. Once the caller reports its success, the cache no
// longer holds the inode for the earlier writes.
func (f *File) BeginSync() (succeeded func()) {
	writes := f.writes.Load()
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.syncedWrites = writes
		if f.writes.Load() == writes {
			f.releaseInodeLocked()
		}
	}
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

// SetName updates the path after the caller has renamed the file or its directory.
func (f *File) SetName(newName string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.name = newName
}
