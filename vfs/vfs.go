// Package vfs is the file system abstraction that Tidemark's storage uses.
//
// All I/O of the storage packages goes through an FS, so that a test can run the same code in memory, drop unsynced
// writes ([Mem.CrashClone]) or make the n-th call fail (package vfs/faultfs).
//
// Concurrency: an FS and a File may be used by several goroutines at once.
// ReadAt and WriteAt take explicit positions; there is no shared file offset.
//
// Durability: WriteAt and Truncate reach the page cache only. Sync makes one
// file's bytes durable, SyncDir makes the creation, renaming and removal of the
// entries of one directory durable. A rename within a directory is assumed to
// be atomic.
//
// I/O errors are of type *fs.PathError, possibly wrapped.
package vfs

import (
	"errors"
	"io"
	"io/fs"
	"time"
)

// ErrLocked is returned by [FS.Lock] when another process or another holder in
// this process has the lock.
var ErrLocked = errors.New("file is locked")

// FS is a file system. Names are operating system paths.
type FS interface {
	// Open opens an existing file for reading.
	Open(name string) (File, error)
	// OpenFile opens a file with the os.O_… flags given; perm is used when the
	// file is created.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// ReadDir lists a directory, sorted by name.
	ReadDir(name string) ([]fs.DirEntry, error)
	// Stat describes a file or directory, following links.
	Stat(name string) (fs.FileInfo, error)
	// MkdirAll creates a directory and its missing parents. It succeeds if the directory exists.
	MkdirAll(name string, perm fs.FileMode) error
	// Remove removes a file or an empty directory.
	Remove(name string) error
	// RemoveAll removes a file, or a directory with its contents. It succeeds if the name does not exist.
	RemoveAll(name string) error
	// Rename moves a file or directory. It replaces an existing file at newName.
	Rename(oldName, newName string) error
	// SyncDir makes the entries of a directory durable.
	SyncDir(name string) error
	// Chtimes sets the time of last modification of a file.
	Chtimes(name string, mtime time.Time) error
	// Lock takes an exclusive advisory lock on a file, creating it if absent,
	// and holds it until the result is closed. It does not wait: a held lock is
	// an error that wraps ErrLocked.
	Lock(name string) (io.Closer, error)
}

// File is an open file.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Stat describes the open file.
	Stat() (fs.FileInfo, error)
	// Truncate shrinks the file to size bytes, or extends it with zeros (sparsely, if the file system supports that).
	Truncate(size int64) error
	// Sync makes the bytes of the file durable. A failed Sync must not be tried
	// again: the next one can succeed without writing anything; see [Rewriter].
	Sync() error
	// Fd returns the descriptor for calls such as sendfile, or false if there is none. It stays valid until Close.
	Fd() (fd uintptr, ok bool)
}
