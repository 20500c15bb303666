package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
)

// SetAside renames a file whose content cannot be used to cut-NAME, with a number behind it where that is taken, and
// returns the new name. It needs no room on the disk. Errors are the disk's.
//
// Kafka passes over files of such names. It does not start over one in the folder of the metadata log that ends in
// .checkpoint.
func SetAside(fsys FS, name string) (kept string, err error) {
	plain := filepath.Join(filepath.Dir(name), "cut-"+filepath.Base(name))
	kept = plain
	if strings.HasSuffix(name, ".checkpoint") {
		kept += ".0"
	}
	for i := 1; ; i++ {
		_, err := fsys.Stat(kept)
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return "", err
		}
		kept = fmt.Sprintf("%s.%d", plain, i)
	}
	if err := fsys.Rename(name, kept); err != nil {
		return "", err
	}
	return kept, fsys.SyncDir(filepath.Dir(name))
}

// IsFull reports whether an error says that the disk has no room.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
