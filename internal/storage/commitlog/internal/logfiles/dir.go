// Package logfiles interprets the file names and the small files of a partition directory: which segments it has, what
// an interrupted replacement has left there, and which records it has lost. Recovery and the offline readers share it.
package logfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Dir is a partition directory.
type Dir struct {
	FS     vfs.FS
	Files  *filecache.Cache
	Path   string
	Logger *slog.Logger
	// Offline means that a tool reads the directory, and not a broker.
	Offline bool
}

// Join returns the path of a file in the directory.
func (d Dir) Join(name string) string { return filepath.Join(d.Path, name) }

// UnusedCutName returns an unused cut-* name for a whole segment.
func (d Dir) UnusedCutName(base int64) (string, error) {
	plain := segment.CutName(base, 0)
	name := plain
	for i := 1; ; i++ {
		_, err := d.FS.Stat(d.Join(name))
		if errors.Is(err, fs.ErrNotExist) {
			return name, nil
		}
		if err != nil {
			return "", err
		}
		name = fmt.Sprintf("%s.%d", plain, i)
	}
}
