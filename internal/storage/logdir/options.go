package logdir

import (
	"log/slog"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/vfs"
)

// Options configure a [Manager]. FS, Dirs, Clock and NewID are required, and Load also needs Scheduler.
type Options struct {
	FS          vfs.FS
	Dirs        []string // log.dirs, in order
	Settings    Settings
	Clock       func() time.Time
	Rand        func() uint64      // source for segment.jitter.ms; nil disables jitter
	NewID       func() kafka.UUID  // returns a random id for a log directory or a renamed partition directory
	Scheduler   Scheduler          // runs the periodic work
	Logger      *slog.Logger       // nil disables logging
	Files       *filecache.Cache   // limits the open files of all logs
	Pages       *index.Cache       // index pages of all logs
	Metrics     *commitlog.Metrics // nil disables metrics
	Memory      record.Memory      // shared memory limit for decompression; nil for no limit
	BatchMemory record.Memory      // the same for stored batches that are loaded whole

	// ReadOnly, if not nil, lists the only partition directories to load from each of Dirs. The log directories may belong
	// to different nodes. Unreadable partition directories are skipped, retention is off, and Close writes no checkpoints.
	// FS must keep all changes in memory.
	ReadOnly map[string][]PartitionDir

	// MetadataDir is metadata.log.dir. It is used to detect ZooKeeper-mode directories that were migrated to KRaft.
	MetadataDir string

	// Replicated is set for a broker in a cluster; see recovery.Kind.
	Replicated bool
	// GroupCommit makes the caller responsible for flush.messages; see commitlog.Options.FlushSlots.
	GroupCommit bool

	// LastBrokerEpoch, if not nil, returns the epoch of the broker's last registration before this run, or -1. Load uses
	// it to find out whether that run synced its appends; see [Manager.RecordSyncedLogs].
	LastBrokerEpoch func() int64
	// SyncsBegan, if not nil, is called when logs are created with flush.messages=1, or get that config. It must not
	// block.
	SyncsBegan func()

	// AcceptLost allows creating empty logs for existing partitions that no online directory holds; see
	// NewPartition.Known.
	AcceptLost bool

	// Tier tells the logs of tiered topics what is in remote storage. If it is nil, their local segments are kept.
	Tier commitlog.RemoteLogSource

	// Pause blocks a partition while a move changes its log directory. It is needed only to move partitions.
	Pause PauseFunc

	// Offline, if not nil, is called with a directory's partitions when its disk fails.
	Offline func(dir string, partitions []kafka.TopicPartition, err error)
	// Online, if not nil, is called with partitions whose logs were opened after Load, because their directory came
	// online, their link can be followed, or their disk has space again. If a link led to the log of a deleted topic,
	// the partition has no log, and can now be created.
	Online func(dir string, partitions []kafka.TopicPartition)
}

// PartitionDir is the directory of a partition in a log directory.
type PartitionDir struct {
	Name      string
	Partition kafka.TopicPartition
}

// Scheduler runs work later; the broker has one for the whole process.
type Scheduler interface {
	// Background runs a task soon on another goroutine, never synchronously. Such tasks may be many and slow, so they
	// must not delay the tasks of After and Every.
	Background(task func())
	// After runs a task once a delay has passed.
	After(delay time.Duration, task func())
	// Every runs a task after an initial delay, and then repeatedly, waiting one period after the end of each run.
	Every(delay, period time.Duration, task func())
}
