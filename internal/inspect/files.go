package inspect

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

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

func ignoreAbsent(err error) error {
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
		return false, brokenLinkError(filepath.Join(dir, e.Name()), err)
	}
	return folder, nil
}

func brokenLinkError(path string, err error) error {
	return fmt.Errorf("%s is a link that leads nowhere: %w", path, err)
}

// lostLink adds an explanation to err if path is a broken link.
func lostLink(fsys vfs.FS, path string, err error) error {
	entries, listErr := fsys.ReadDir(filepath.Dir(absolute(path)))
	if listErr != nil {
		return err
	}
	name := filepath.Base(absolute(path))
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.Name() == name && e.Type()&fs.ModeSymlink != 0
	}) {
		return brokenLinkError(path, err)
	}
	return err
}

// removeDurably removes a file, if it exists, and syncs its directory.
func removeDurably(fsys vfs.FS, name string) error {
	if err := ignoreAbsent(fsys.Remove(name)); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}
