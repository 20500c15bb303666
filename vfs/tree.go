package vfs

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
)

// treeWhole replaces syncfs on macOS. It calls fsync for every file below a directory, and then flushes the drive's
// cache once, which makes all of them durable.
type treeWhole struct {
	fs    FS // its syncs do not flush the drive
	dir   string
	drive File // a file on the same drive, whose Sync flushes it

	mu  sync.Mutex // held during a sync, because the kernel may report an error to only one of several calls
	err error
}

func (o osFS) openTreeWhole(dir string) (Whole, error) {
	drive, err := o.Open(dir)
	if err != nil {
		return nil, err
	}
	return &treeWhole{fs: osFS{mode: syncPlain}, dir: dir, drive: drive}, nil
}

func (w *treeWhole) Sync() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return w.err
	}
	err := syncTree(w.fs, w.dir)
	if err == nil {
		err = w.drive.Sync()
	}
	if !NoDescriptor(err) { // a failure to open a file loses no data
		w.err = err
	}
	return err
}

func (w *treeWhole) Close() error { return w.drive.Close() }

// syncTree syncs a directory and everything below it, except for other file systems and what this process cannot have
// written.
func syncTree(fsys FS, dir string) error {
	info, err := fsys.Stat(dir)
	if err != nil {
		return err
	}
	top, _ := PlaceOf(info)
	walk := treeWalk{fs: fsys, device: top.Device, visited: map[Place]bool{}}
	return walk.syncDir(dir, info)
}

type treeWalk struct {
	fs      FS
	device  uint64
	visited map[Place]bool // links can form a cycle
}

func (w treeWalk) syncDir(dir string, info fs.FileInfo) error {
	if place, known := PlaceOf(info); known {
		if place.Device != w.device || w.visited[place] {
			return nil
		}
		w.visited[place] = true
	}
	err := EachEntry(w.fs, dir, func(e fs.DirEntry) error {
		err := w.syncEntry(filepath.Join(dir, e.Name()), e)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	return w.fs.SyncDir(dir)
}

func (w treeWalk) syncEntry(name string, e fs.DirEntry) error {
	info, err := w.fs.Stat(name)
	switch {
	case err != nil && e.Type()&fs.ModeSymlink != 0:
		return nil // the link is circular, or points to another disk that has failed
	case err != nil:
		return err
	case info.IsDir():
		return w.syncDir(name, info)
	case !info.Mode().IsRegular() || filepath.Ext(name) == ".lock": // closing a file would release its lock
		return nil
	}
	f, err := w.fs.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
