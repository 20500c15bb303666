package inspect

import (
	"errors"
	"io/fs"
	"path/filepath"

	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// fileSize returns the length of a file, or -1 if it does not exist.
func fileSize(fsys vfs.FS, name string) (int64, error) {
	info, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return -1, nil
	}
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func isAbsent(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// IgnoreAbsent returns err, unless it says that a file does not exist.
func IgnoreAbsent(err error) error {
	if isAbsent(err) {
		return nil
	}
	return err
}

// absolute returns the absolute path, or path itself if the working directory is unknown.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// isFolder reports whether a directory entry is a folder or a link to one. For a broken link it returns lost.
func isFolder(fsys vfs.FS, dir string, e fs.DirEntry) (folder bool, lost error) {
	folder, err := vfs.IsFolder(fsys, dir, e)
	if err != nil {
		return false, layout.BrokenLink(filepath.Join(dir, e.Name()), err)
	}
	return folder, nil
}

// RemoveDurably removes a file, if it exists, and syncs its directory.
func RemoveDurably(fsys vfs.FS, name string) error {
	if err := IgnoreAbsent(fsys.Remove(name)); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}
