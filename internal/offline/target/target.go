package target

import (
	"fmt"
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/scan"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Target is a partition directory, or selected segments in it.
type Target struct {
	Dir       string `json:"dir"` // the partition directory
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// LogDir is the log directory that contains the partition directory, or "" if there is none.
	LogDir string `json:"logDir,omitempty"`
	// State is the suffix of the directory's name, if any.
	State layout.State `json:"mark,omitempty"`
	// Segments holds the base offsets of the selected segments; nil selects all.
	Segments []int64 `json:"segments,omitempty"`
	// Remote is nil unless the file system shows remote segments in the directory.
	Remote *Remote `json:"-"`
	// Source is set for a partition of a running cluster. It has no files, and Dir only identifies it.
	Source scan.Source `json:"-"`
	// Configs holds the topic configs of a partition in a backup.
	Configs map[string]string `json:"-"`
	// Missing holds the offsets whose segment files were removed or shortened; see [Settings.NoteMissing].
	Missing []selfheal.OffsetSpan `json:"-"`
	// Checkpoints is shared by the targets of a command, so that they do not each read the same files. It may be nil.
	Checkpoints *checkpoint.Cache `json:"-"`

	whole   bool  // the user named the whole log directory
	named   bool  // the user named the directory or its files
	linkErr error // set if the directory is a broken link
}

// Remote is the part of a target that is in object storage.
type Remote struct {
	// Described returns the remote segment with a base offset; see commitlog.Options.
	Described func(base int64) (segment.Remote, bool)
	// BucketOnly is true if the partition was mounted from a bucket and has no local directory. Configs then holds the
	// topic's configs, if the bucket has them.
	BucketOnly bool
	Configs    map[string]string
	// Partitions is the partition count of the topic in the catalog, or 0 if it is unknown.
	Partitions int32
}

// InBucket returns the target for a partition of a bucket that is mounted at dir. whole is true if the user selected
// more than this partition.
func InBucket(logDir, dir string, tp kafka.TopicPartition, whole bool) Target {
	return Target{Dir: dir, Topic: tp.Topic, Partition: tp.Partition, LogDir: logDir, whole: whole, named: !whole}
}

// InCluster returns the target for a partition of a running cluster.
func InCluster(tp kafka.TopicPartition, source scan.Source) Target {
	t := Target{Topic: tp.Topic, Partition: tp.Partition, Source: source}
	t.Dir = t.Name()
	return t
}

// OnlyInBucket reports whether the partition was mounted from a bucket and has no local directory.
func (t Target) OnlyInBucket() bool { return t.Remote != nil && t.Remote.BucketOnly }

// IsPlaceholder reports whether a segment is the empty placeholder at the end of a partition that is only in a bucket.
func (t Target) IsPlaceholder(base int64) bool {
	if !t.OnlyInBucket() {
		return false
	}
	_, remote := t.Remote.Described(base)
	return !remote
}

// Name returns "topic-partition".
func (t Target) Name() string { return fmt.Sprintf("%s-%d", t.Topic, t.Partition) }

// InWholeDir reports whether the user named the parent directory rather than the partition directory.
func (t Target) InWholeDir() bool { return t.whole }

// Named reports whether the user named the directory or its files. DIR/* does not name the directories in DIR.
func (t Target) Named() bool { return t.named }

// LinkError returns an error if the directory is a broken link.
func (t Target) LinkError() error { return t.linkErr }

// IsMetadata reports whether the target is the metadata log of a node.
func (t Target) IsMetadata() bool { return filepath.Base(t.Dir) == layout.MetadataDir }

// Selects reports whether a segment is selected.
func (t Target) Selects(base int64) bool {
	return t.Segments == nil || slices.Contains(t.Segments, base)
}

// ListSegments returns the selected segments, for a [rawlog.Cursor].
func (t Target) ListSegments(fsys vfs.FS) ([]rawlog.Segment, error) {
	listing, err := rawlog.ListDir(fsys, t.Dir)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(listing.Segments(t.Dir), func(s rawlog.Segment) bool { return !t.Selects(s.Base) }), nil
}

// SizeBytes returns the total size of the targets' .log files, ignoring unreadable ones.
func SizeBytes(fsys vfs.FS, targets []Target) (total int64) {
	for _, t := range targets {
		f, err := rawlog.ListDir(fsys, t.Dir)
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
