package dryrun

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"tidemark/internal/base/locks"
	"tidemark/vfs"
)

// Disk returns a view of the real file system that keeps all changes in memory. Creating a directory, opening a file
// for an update or taking a lock fails if the real call would. A lock held by another process is recorded, but is not
// an error.
func (r *Run) Disk(system vfs.FS) vfs.FS {
	return &disk{FS: vfs.Overlay(system), run: r, listed: map[string]map[string]bool{}}
}

type disk struct {
	vfs.FS
	run *Run

	mu     locks.Mutex
	locked []string // the directories in which Lock has succeeded
	// listed holds the entries that another process's directories had at the time of Lock. Later entries are hidden,
	// because the metadata may have been read before their partitions were created.
	listed map[string]map[string]bool
}

func (d *disk) MkdirAll(name string, perm fs.FileMode) error {
	if _, err := d.Stat(name); err == nil {
		return nil
	}
	if err := mayCreate(name); err != nil {
		return &fs.PathError{Op: "mkdir", Path: name, Err: err}
	}
	return d.FS.MkdirAll(name, perm)
}

func (d *disk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if flag == os.O_RDWR {
		if err := unix.Access(name, unix.W_OK); errors.Is(err, fs.ErrPermission) {
			return nil, &fs.PathError{Op: "open", Path: name, Err: err}
		}
		if info, err := d.Stat(name); err == nil && info.IsDir() {
			return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EISDIR}
		}
	}
	return d.FS.OpenFile(name, flag, perm)
}

func (d *disk) Lock(name string) (io.Closer, error) {
	err := unix.Access(name, unix.R_OK|unix.W_OK)
	if errors.Is(err, fs.ErrNotExist) {
		err = mayCreate(name)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	if !d.lockOnce(filepath.Dir(name)) {
		return nil, &vfs.LockedError{Name: name, PID: os.Getpid()}
	}
	_, err = d.Locked(name)
	return io.NopCloser(nil), err
}

// Locked implements [vfs.Locked], through which an overlay of this disk takes its locks. It reports no holder.
func (d *disk) Locked(name string) (*vfs.LockedError, error) {
	holder, err := vfs.Locked(d.FS, name)
	if holder != nil {
		d.run.noteHolder(holder)
		err = d.list(filepath.Dir(name))
	}
	return nil, err
}

// lockOnce records that dir is locked. It returns false if this dry run has already locked it, even under another path.
func (d *disk) lockOnce(dir string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	info, _ := os.Stat(dir) // SameFile is false for nil
	for _, earlier := range d.locked {
		if other, _ := os.Stat(earlier); earlier == dir || os.SameFile(info, other) {
			return false
		}
	}
	d.locked = append(d.locked, dir)
	return true
}

func (d *disk) list(dir string) error {
	entries, err := d.FS.ReadDir(dir)
	names := make(map[string]bool, len(entries))
	for _, e := range entries {
		names[e.Name()] = true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.listed[dir] = names
	return err
}

func (d *disk) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := d.FS.ReadDir(name)
	d.mu.Lock()
	defer d.mu.Unlock()
	if names := d.listed[name]; names != nil {
		entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !names[e.Name()] })
	}
	return entries, err
}

// mayCreate returns the error with which the system would refuse to create a path and its missing parents.
func mayCreate(path string) error {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	err := unix.Access(path, unix.W_OK|unix.X_OK)
	if errors.Is(err, fs.ErrNotExist) {
		return syscall.EEXIST // a dangling symlink
	}
	return err
}
