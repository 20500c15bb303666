package dumplog

import (
	"os"
	"path/filepath"

	"tidemark/internal/offline/backup"
	"tidemark/vfs"
)

// findInBackup accepts the paths that the log commands show for a backup. A file that exists is never substituted.
func (d *dumper) findInBackup(name string) string {
	dir := filepath.Dir(name)
	current := backup.CurrentCopy(vfs.OS(), dir)
	if current == dir {
		return name
	}
	if _, err := os.Stat(name); err != nil {
		return filepath.Join(current, filepath.Base(name))
	}
	d.printError("warning: %s is an earlier copy of the partition; the current one is %s\n", dir, current)
	return name
}
