package target

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/offline/scan"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// OpenLog opens the log of a target for reading.
func OpenLog(fsys vfs.FS, t Target, cfg commitlog.Config) (*commitlog.Reader, error) {
	log, err := commitlog.OpenReader(LogOptions(fsys, t, cfg))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Dir, err)
	}
	return log, nil
}

// OpenForScan opens a target in a directory, a bucket or a cluster. It does not use fsys and cfg for a cluster.
func OpenForScan(fsys vfs.FS, t Target, cfg commitlog.Config) (scan.Log, error) {
	if t.Source != nil {
		return scan.FromSource(t.Source), t.Source.Info().Err
	}
	return OpenLog(fsys, t, cfg)
}

// LogOptions returns the options for reading a target's log, with only the selected segments.
func LogOptions(fsys vfs.FS, t Target, cfg commitlog.Config) commitlog.Options {
	o := commitlog.Options{
		FS: segmentsOnly(fsys, t), Dir: t.Dir, Topic: t.Topic, Partition: t.Partition, Config: cfg,
		LastRun: recovery.LastRun{StartOffset: StartOffset(fsys, t)},
	}
	if t.Remote != nil {
		o.Described = t.Remote.Described
	}
	return o
}

// segmentsOnly hides the segments that the target does not select.
func segmentsOnly(fsys vfs.FS, t Target) vfs.FS {
	if t.Segments == nil {
		return fsys
	}
	return &filteredFS{FS: fsys, target: t}
}

type filteredFS struct {
	vfs.FS
	target Target
}

// ReadDir omits the files of other segments.
func (f *filteredFS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := f.FS.ReadDir(name)
	if filepath.Clean(name) != filepath.Clean(f.target.Dir) {
		return entries, err
	}
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		base, _, ok := layout.ParseFile(e.Name())
		return ok && !f.target.Selects(base)
	}), err
}

// StartOffset returns the partition's checkpointed log start offset, or 0 if it is missing or unreadable.
func StartOffset(fsys vfs.FS, t Target) int64 {
	if t.LogDir == "" || t.State != layout.Live {
		return 0
	}
	offsets, err := t.ReadCheckpoint(fsys, checkpoint.LogStartOffsetFile)
	if err != nil {
		return 0
	}
	return logdir.OwnStartOffset(fsys, t.LogDir, t.Dir, offsets[t.TopicPartition()])
}

// ReadCheckpoint returns an offset checkpoint of the target's log directory. The caller must not change the result.
func (t Target) ReadCheckpoint(fsys vfs.FS, file string) (checkpoint.Offsets, error) {
	return t.Checkpoints.ReadOffsets(fsys, filepath.Join(t.LogDir, file))
}
