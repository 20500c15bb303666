package target

import (
	"fmt"
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Target is a partition's folder, or selected segments in it.
type Target struct {
	Dir       string `json:"dir"` // the partition's folder
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// LogDir is the log directory that contains the folder, or "" if there is none.
	LogDir string `json:"logDir,omitempty"`
	// State is the suffix of the folder's name, if any.
	State layout.State `json:"mark,omitempty"`
	// Segments holds the base offsets of the selected segments; nil selects all.
	Segments []int64 `json:"segments,omitempty"`
	// Remote is nil unless the file system shows remote segments in the folder.
	Remote *Remote `json:"-"`

	whole bool  // the user named the whole log directory
	named bool  // the user named the folder or its files
	lost  error // set if the folder is a broken link
}

// Remote is the part of a target that lies in a store of objects.
type Remote struct {
	// Described is as in commitlog.Options.
	Described func(base int64) (segment.Remote, bool)
	// Alone says that the folder only shows a bucket. Configs are then the topic's, if the bucket has them.
	Alone   bool
	Configs map[string]string
	// Partitions is the partition count of the topic in the catalog, or 0 if it is unknown.
	Partitions int32
}

// InBucket describes the folder dir that shows a partition of a bucket. whole says that the user named more than it.
func InBucket(logDir, dir string, tp kafka.TopicPartition, whole bool) Target {
	return Target{Dir: dir, Topic: tp.Topic, Partition: tp.Partition, LogDir: logDir, whole: whole, named: !whole}
}

// OnlyInBucket reports whether the folder shows a bucket alone.
func (t Target) OnlyInBucket() bool { return t.Remote != nil && t.Remote.Alone }

// MadeUp reports whether a segment is the empty one with which such a folder ends.
func (t Target) MadeUp(base int64) bool {
	if !t.OnlyInBucket() {
		return false
	}
	_, remote := t.Remote.Described(base)
	return !remote
}

// Name returns "topic-partition".
func (t Target) Name() string { return fmt.Sprintf("%s-%d", t.Topic, t.Partition) }

// InWholeDir reports whether the user named the directory around the folder, not the folder itself.
func (t Target) InWholeDir() bool { return t.whole }

// Named reports whether the user named the folder or its files. DIR/* does not name the folders in DIR.
func (t Target) Named() bool { return t.named }

// Lost returns an error if the folder is a broken link.
func (t Target) Lost() error { return t.lost }

// IsMetadata reports whether the target is the metadata log of a node.
func (t Target) IsMetadata() bool { return filepath.Base(t.Dir) == layout.MetadataFolder }

// Selects reports whether a segment is selected.
func (t Target) Selects(base int64) bool {
	return t.Segments == nil || slices.Contains(t.Segments, base)
}

// SizeBytes returns the total size of the targets' .log files, ignoring unreadable ones.
func SizeBytes(fsys vfs.FS, targets []Target) (total int64) {
	for _, t := range targets {
		f, err := rawlog.ReadFolder(fsys, t.Dir)
		if err != nil {
			continue
		}
		for _, base := range f.Logs {
			if size, err := rawlog.FileSize(fsys, filepath.Join(t.Dir, layout.FileName(base, layout.Log))); err == nil &&
				t.Selects(base) {
				total += max(size, 0)
			}
		}
	}
	return total
}

// TopicPartition identifies the target in the checkpoints of its log directory.
func (t Target) TopicPartition() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: t.Topic, Partition: t.Partition}
}
