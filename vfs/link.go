package vfs

import (
	"io/fs"
	"path/filepath"
	"syscall"
)

// IsFolder tells whether an entry of the folder dir is a folder. A link to a folder is one. The error is that of
// following a link which leads nowhere, in circles, or to a disk that does not answer.
func IsFolder(fsys FS, dir string, e fs.DirEntry) (bool, error) {
	if e.Type()&fs.ModeSymlink == 0 {
		return e.IsDir(), nil
	}
	info, err := fsys.Stat(filepath.Join(dir, e.Name()))
	return err == nil && info.IsDir(), err
}

// Place identifies a file or folder whatever names and links lead to it.
type Place struct {
	Device uint64 // the file system that it is on
	Number uint64
}

// PlaceOf is the place of what [FS.Stat] has described; false where the file system has no such thing.
func PlaceOf(info fs.FileInfo) (Place, bool) {
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return Place{}, false
	}
	return Place{Device: uint64(s.Dev), Number: s.Ino}, true //nolint:unconvert // the type differs from system to system
}
