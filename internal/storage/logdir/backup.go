package logdir

import (
	"fmt"
	"path/filepath"

	"tidemark/vfs"
)

// Names in the directory of "tidemark backup".
const (
	BackupFile       = "tidemark.backup"
	BackupRetiredDir = "retired"
)

// IsBackup reports whether the partition directories in dir belong to a backup.
func IsBackup(fsys vfs.FS, dir string) bool {
	has := func(dir string) bool {
		_, err := fsys.Stat(filepath.Join(dir, BackupFile))
		return err == nil
	}
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	parent := filepath.Dir(dir)
	return has(dir) || filepath.Base(parent) == BackupRetiredDir && has(filepath.Dir(parent))
}

// RejectBackup keeps brokers and tools from changing a backup, which would damage its restore points.
func RejectBackup(fsys vfs.FS, dir string) error {
	if !IsBackup(fsys, dir) {
		return nil
	}
	return fmt.Errorf(`%s holds a backup, which must not be changed: use "tidemark backup restore" or `+
		`"tidemark serve --read-only"`, dir)
}
