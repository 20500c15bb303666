package logdir

import (
	"fmt"
	"maps"
	"path/filepath"

	"tidemark/internal/storage/checkpoint"
	"tidemark/vfs"
)

// savedCheckpoints holds what the checkpoint files of a directory say at present.
type savedCheckpoints struct {
	recoveryPoints, startOffsets, highWatermarks offsetsFile
}

// offsetsFile is a checkpoint file with a copy of its lines.
type offsetsFile struct {
	fs   vfs.FS
	name string
	// lines is replaced as a whole, never changed. After a failed write the file may hold the old or the new content.
	// unsure is then set, and lines has the higher of both for each partition.
	lines  checkpoint.Offsets
	unsure bool
}

// write replaces the file, unless it exists and has these lines already.
func (f *offsetsFile) write(lines checkpoint.Offsets) error {
	if !f.unsure && maps.Equal(f.lines, lines) {
		if _, err := f.fs.Stat(f.name); err == nil {
			return nil
		}
	}
	err := checkpoint.WriteOffsets(f.fs, f.name, lines)
	if f.unsure = err != nil; err == nil {
		f.lines = lines
		return nil
	}
	either := checkpoint.Offsets{}
	maps.Copy(either, f.lines)
	for tp, offset := range lines {
		either[tp] = max(either[tp], offset)
	}
	f.lines = either
	return fmt.Errorf("%s: %w", filepath.Base(f.name), err)
}

// edit changes a copy of the lines, and writes it if it differs.
func (f *offsetsFile) edit(edit func(checkpoint.Offsets)) error {
	lines := maps.Clone(f.lines)
	if edit(lines); maps.Equal(lines, f.lines) {
		return nil
	}
	return f.write(lines)
}
