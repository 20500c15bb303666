package logdir

import (
	"fmt"
	"path/filepath"

	"tidemark/vfs"
)

// Names in the directory of "tidemark backup".
const (
	BackupFile       = "tidemark.backup"
	BackupCopiesDir  = "copies"
	BackupPointsDir  = "points"
	BackupRetiredDir = "retired"
)

// IsBackupRoot reports whether dir is the directory of a backup. An interrupted mirror may lack its BackupFile.
func IsBackupRoot(fsys vfs.FS, dir string) bool {
	has := func(name string) bool {
		_, err := fsys.Stat(filepath.Join(dir, name))
		return err == nil
	}
	return has(BackupFile) || has(BackupPointsDir) && has(BackupCopiesDir)
}

// IsBackup reports whether the partition directories in dir belong to a backup.
func IsBackup(fsys vfs.FS, dir string) bool {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	root, parent := filepath.Split(filepath.Dir(dir))
	return IsBackupRoot(fsys, dir) || (parent == BackupCopiesDir || parent == BackupRetiredDir) && IsBackupRoot(fsys, root)
}

// RejectBackup keeps brokers and tools from changing a backup, which would damage its restore points.
func RejectBackup(fsys vfs.FS, dir string) error {
	if !IsBackup(fsys, dir) {
		return nil
	}
	return fmt.Errorf(`%s holds a backup, which must not be changed: use "tidemark backup restore" or `+
		`"tidemark serve --read-only"`, dir)
}
