package logdir

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"tidemark/internal/base/parallel"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// DeleteRecords must work on a full disk, where the checkpoint cannot be written. A start marker then replaces the
// partition's entry: an empty file in its partition directory, with the log start offset in the name. It needs no data
// block. The next checkpoint removes it. A deleted partition loses its entry too, so it gets a marker for the tools
// that restore it.

// startMarkers holds the paths of the start markers in a log directory.
type startMarkers []string

// write durably creates a marker.
func (m *startMarkers) write(fsys vfs.FS, partitionDir string, offset int64) error {
	name := filepath.Join(partitionDir, layout.StartMarkerName(offset))
	f, err := fsys.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	*m = append(*m, name)
	if err := f.Close(); err != nil {
		return err
	}
	return fsys.SyncDir(partitionDir)
}

// removeAll syncs the removals, because a marker that came back after a truncation would hide new records.
func (m *startMarkers) removeAll(fsys vfs.FS) error {
	for _, name := range *m {
		if err := fsys.Remove(name); err != nil && !isNotExist(err) {
			return err
		}
		if err := fsys.SyncDir(filepath.Dir(name)); err != nil && !isNotExist(err) {
			return err
		}
	}
	*m = nil
	return nil
}

// readStartMarkers returns the markers in a partition directory and their highest offset, or 0.
func readStartMarkers(fsys vfs.FS, partitionDir string) (m startMarkers, start int64, err error) {
	err = vfs.EachEntry(fsys, partitionDir, func(e fs.DirEntry) error {
		if offset, ok := layout.ParseStartMarker(e.Name()); ok {
			m = append(m, filepath.Join(partitionDir, e.Name()))
			start = max(start, offset)
		}
		return nil
	})
	return m, start, err
}

// MarkStart gives a partition directory a start marker.
func MarkStart(fsys vfs.FS, partitionDir string, offset int64) error {
	return new(startMarkers).write(fsys, partitionDir, offset)
}

// RemoveStartMarkers is for a tool that has written the log start offset to the checkpoint.
func RemoveStartMarkers(fsys vfs.FS, partitionDir string) error {
	markers, _, err := readStartMarkers(fsys, partitionDir)
	if err != nil {
		return err
	}
	return markers.removeAll(fsys)
}

// MarkedStart returns the highest marker offset. It ignores errors, because its callers open the log next and notice an
// unreadable directory then.
func MarkedStart(fsys vfs.FS, partitionDir string) int64 {
	_, start, _ := readStartMarkers(fsys, partitionDir)
	return start
}

// applyStartMarkers adds the markers to the log start offsets read at startup.
func (m *Manager) applyStartMarkers(d *directory, partitionDirs []foundDir) error {
	file := &d.saved.startOffsets
	starts := checkpoint.Offsets{}
	maps.Copy(starts, d.startOffsets)
	markers := make([]startMarkers, len(partitionDirs))
	marked := make([]int64, len(partitionDirs))
	err := parallel.For(m.StartupReaders(), len(partitionDirs), func(i int) (err error) {
		if f := partitionDirs[i]; f.dir == d && f.state == layout.Live && f.broken == nil {
			markers[i], marked[i], err = readStartMarkers(d.fs, f.path())
		}
		if m.opts.ReadOnly != nil {
			err = nil // loading skips the partition directory
		}
		return err
	})
	if err != nil {
		return err
	}
	for i, f := range partitionDirs {
		if markers[i] != nil {
			file.markers = append(file.markers, markers[i]...)
			starts[f.tp] = max(starts[f.tp], marked[i])
		}
	}
	if file.markers != nil {
		d.startOffsets = starts
		file.mayHold(starts)
	}
	return nil
}
