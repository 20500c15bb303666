// Package casefold simulates a file system that preserves the case of names but ignores it in lookups, as on macOS.
package casefold

import (
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"tidemark/vfs"
)

// Wrap returns a case-insensitive view of a file system.
func Wrap(base vfs.FS) vfs.FS { return folded{base} }

type folded struct{ base vfs.FS }

// resolve gives the existing elements of a path their stored spelling.
func (f folded) resolve(path string) string {
	if _, err := f.base.Stat(path); err == nil || path == filepath.Dir(path) {
		return path
	}
	dir, name := f.resolve(filepath.Dir(path)), filepath.Base(path)
	entries, _ := f.base.ReadDir(dir) // the caller's operation reports a missing directory
	for _, e := range entries {
		if strings.EqualFold(e.Name(), name) {
			name = e.Name()
		}
	}
	return filepath.Join(dir, name)
}

func (f folded) Open(name string) (vfs.File, error) { return f.base.Open(f.resolve(name)) }

func (f folded) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return f.base.OpenFile(f.resolve(name), flag, perm)
}

func (f folded) ReadDir(name string) ([]fs.DirEntry, error) { return f.base.ReadDir(f.resolve(name)) }

func (f folded) Stat(name string) (fs.FileInfo, error) { return f.base.Stat(f.resolve(name)) }

func (f folded) MkdirAll(name string, perm fs.FileMode) error {
	return f.base.MkdirAll(f.resolve(name), perm)
}

func (f folded) Remove(name string) error { return f.base.Remove(f.resolve(name)) }

func (f folded) RemoveAll(name string) error { return f.base.RemoveAll(f.resolve(name)) }

func (f folded) Rename(name, to string) error { return f.base.Rename(f.resolve(name), f.resolve(to)) }

func (f folded) SyncDir(name string) error { return f.base.SyncDir(f.resolve(name)) }

func (f folded) Chtimes(name string, mtime time.Time) error {
	return f.base.Chtimes(f.resolve(name), mtime)
}

func (f folded) Lock(name string) (io.Closer, error) { return f.base.Lock(f.resolve(name)) }
