package target

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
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
	starts := t.starts
	if starts == nil {
		starts = readStarts(fsys, t.LogDir)
	}
	if starts.err != nil {
		return 0
	}
	return logdir.OwnStartOffset(fsys, t.LogDir, t.Dir, starts.offsets[t.TopicPartition()])
}

// checkpointedStarts is the result of reading the log start offsets of a log directory.
type checkpointedStarts struct {
	offsets map[kafka.TopicPartition]int64
	err     error
}

func readStarts(fsys vfs.FS, logDir string) *checkpointedStarts {
	offsets, err := checkpoint.ReadOffsets(fsys, filepath.Join(logDir, checkpoint.LogStartOffsetFile))
	return &checkpointedStarts{offsets, err}
}

// LoadStartOffsets reads the checkpoint of each log directory once, instead of once for each of its partitions. The
// targets then keep these offsets, so it does not suit a command that follows or changes a log.
func LoadStartOffsets(fsys vfs.FS, targets []Target) {
	byDir := map[string]*checkpointedStarts{}
	for i, t := range targets {
		if t.LogDir != "" && byDir[t.LogDir] == nil {
			byDir[t.LogDir] = readStarts(fsys, t.LogDir)
		}
		targets[i].starts = byDir[t.LogDir]
	}
}
