package layout

import (
	"errors"
	"path/filepath"
	"strings"
)

// ErrCaseCollision means that two partitions would share one directory.
var ErrCaseCollision = errors.New("the names differ only in case, and the file system is case-insensitive")

// IgnoresCase reports whether a directory is case-insensitive. file is the lower-case name of one of its entries.
func IgnoresCase(fsys FS, dir, file string) bool {
	_, err := fsys.Stat(filepath.Join(dir, strings.ToUpper(file)))
	return err == nil
}
