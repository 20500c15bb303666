package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"tidemark/vfs"
)

// SharedFolderError is a folder that a log directory has under two names. Two logs would write into it.
type SharedFolderError struct{ One, Other string }

// Error names both, and what to do.
func (e *SharedFolderError) Error() string {
	return fmt.Sprintf("%s and %s lead to the same folder: remove the link that is wrong", e.One, e.Other)
}

// folderOf tells whether an entry of a log directory is a folder; a link to one is. With err the link cannot be
// followed.
func (d *directory) folderOf(e fs.DirEntry) (isFolder, isLink bool, err error) {
	isFolder, err = vfs.IsFolder(d.fs, d.path, e)
	return isFolder, e.Type()&fs.ModeSymlink != 0, err
}

// checkShared refuses two names for one folder. Without links there are none, and nothing is asked of the disk.
func (s *Set) checkShared(folders []found) error {
	linked := false
	for _, f := range folders {
		linked = linked || f.link
	}
	if !linked {
		return nil
	}
	names := map[vfs.Place]string{}
	note := func(path string) error {
		place, ok := placeOf(s.opts.FS, path)
		if !ok {
			return nil // it has gone, or the load will meet what is wrong
		}
		if other, twice := names[place]; twice {
			return &SharedFolderError{One: other, Other: path}
		}
		names[place] = path
		return nil
	}
	for _, d := range s.dirs {
		if err := note(d.path); err != nil {
			return err
		}
	}
	for _, f := range folders {
		if err := note(f.path()); err != nil {
			return err
		}
	}
	return nil
}

func placeOf(fsys vfs.FS, path string) (vfs.Place, bool) {
	info, err := fsys.Stat(path)
	if err != nil {
		return vfs.Place{}, false
	}
	return vfs.PlaceOf(info)
}

// wholeOf is the file system of the log directory if a folder in it is on that one and not, by a link or a mount, on
// another; nil: its files are synced one by one.
func (d *directory) wholeOf(folder string) vfs.Whole {
	if d.whole == nil {
		return nil
	}
	if there, ok := placeOf(d.fs, folder); ok && there.Device != d.device {
		return nil
	}
	return d.whole
}

// removeFolder removes the folder of a partition with all in it. Of a link the files behind it go, and the link; the
// folder that it leads to stays, empty: it may be the root of a disk.
func removeFolder(fsys vfs.FS, folder string) error {
	entries, err := fsys.ReadDir(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if err := fsys.RemoveAll(filepath.Join(folder, e.Name())); err != nil {
			return err
		}
	}
	if err := fsys.Remove(folder); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
