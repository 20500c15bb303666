package logdir

import (
	"fmt"
	"maps"
	"path/filepath"

	"tidemark/internal/checkpoint"
	"tidemark/vfs"
)

// savedCheckpoints holds what the checkpoint files of a directory say at present.
type savedCheckpoints struct {
	recoveryPoints, startOffsets, highWatermarks offsetsFile
}

// offsetsFile is a checkpoint file with a copy of its lines.
type offsetsFile struct {
	fs     vfs.FS
	name   string
	lines  checkpoint.Offsets // replaced as a whole, never changed
	unsure bool               // the last write failed, so the file may hold other lines
}

// write replaces the file, unless it exists and has these lines already.
func (f *offsetsFile) write(lines checkpoint.Offsets) error {
	if !f.unsure && maps.Equal(f.lines, lines) {
		if _, err := f.fs.Stat(f.name); err == nil {
			return nil
		}
	}
	err := checkpoint.WriteOffsets(f.fs, f.name, lines)
	if f.unsure = err != nil; err != nil {
		return fmt.Errorf("%s: %w", filepath.Base(f.name), err)
	}
	f.lines = lines
	return nil
}
