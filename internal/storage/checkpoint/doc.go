// Package checkpoint reads and writes the small files of a log directory.
//
// Files owned: in a log directory recovery-point-offset-checkpoint,
// replication-offset-checkpoint, log-start-offset-checkpoint and
// cleaner-offset-checkpoint ([ReadOffsets]), meta.properties ([MetaProperties])
// and .kafka_cleanshutdown ([CleanShutdown]); in a partition's folder
// leader-epoch-checkpoint ([LeaderEpochs]) and partition.metadata
// ([ReadPartitionMetadata]).
//
// The checkpoint files are text: a line with the version, 0; a line with the
// number of entries; then one entry a line, fields parted by one blank:
//
//	0
//	2
//	orders 0 1500
//	orders 1 0
//
// A file of no bytes has no entries. Anything else that does not fit is a
// [MalformedError]; [MendOffsets] takes what can be used of such a file.
//
// Concurrency: [LeaderEpochs] has its own lock. The functions have none: one
// writer a file.
//
// Durability: every file is written as NAME.tmp, synced, renamed, and its folder
// synced; a reader sees the old or the new file, whole.
//
// Source: Kafka 4.3.1 CheckpointFile, OffsetCheckpointFile, LeaderEpochFileCache,
// PartitionMetadataFile, MetaProperties, CleanShutdownFileHandler; KIP-101
// (leader epochs), KIP-516 (topic ids), KIP-858 (directory ids), KIP-966 (broker
// epoch at a clean shutdown).
package checkpoint

import "tidemark/internal/storage/layout"

// Names of the files, in a log directory unless said otherwise.
const (
	RecoveryPointFile     = layout.RecoveryPointFile
	HighWatermarkFile     = "replication-offset-checkpoint"
	LogStartOffsetFile    = "log-start-offset-checkpoint"
	CleanerOffsetFile     = "cleaner-offset-checkpoint"
	MetaPropertiesFile    = layout.MetaPropertiesFile
	CleanShutdownFile     = ".kafka_cleanshutdown"
	LeaderEpochFile       = layout.LeaderEpochFile       // in a partition's folder
	PartitionMetadataFile = layout.PartitionMetadataFile // in a partition's folder
)
