// Package checkpoint reads and writes the small files of a log directory.
//
// Files owned: in a log directory recovery-point-offset-checkpoint, replication-offset-checkpoint,
// log-start-offset-checkpoint and cleaner-offset-checkpoint ([ReadOffsets]), meta.properties ([MetaProperties]) and
// .kafka_cleanshutdown ([CleanShutdown]); in a partition directory leader-epoch-checkpoint ([LeaderEpochs]) and
// partition.metadata ([ReadPartitionMetadata]).
//
// The checkpoint files are text. The first line holds the version (0) and the second the number of entries. Each
// further line is one entry, with its fields separated by a space:
//
//	0
//	2
//	orders 0 1500
//	orders 1 0
//
// An empty file has no entries. Any other deviation from the format is a [MalformedError]; [RepairOffsets] keeps the
// usable entries of such a file.
//
// Concurrency: [LeaderEpochs] has its own lock. The functions take no locks, so each file must have a single writer.
//
// Durability: every file is written as NAME.tmp, synced and renamed, and then its directory is synced. A reader sees
// either the complete old file or the complete new one.
//
// Source: Kafka 4.3.1 CheckpointFile, OffsetCheckpointFile, LeaderEpochFileCache,
// PartitionMetadataFile, MetaProperties, CleanShutdownFileHandler; KIP-101
// (leader epochs), KIP-516 (topic ids), KIP-858 (directory ids), KIP-966 (broker
// epoch at a clean shutdown).
package checkpoint

import "tidemark/internal/storage/format/layout"

// Names of the files, in a log directory unless noted otherwise.
const (
	RecoveryPointFile     = layout.RecoveryPointFile
	HighWatermarkFile     = "replication-offset-checkpoint"
	LogStartOffsetFile    = "log-start-offset-checkpoint"
	CleanerOffsetFile     = "cleaner-offset-checkpoint"
	MetaPropertiesFile    = layout.MetaPropertiesFile
	CleanShutdownFile     = layout.CleanShutdownFile
	LeaderEpochFile       = layout.LeaderEpochFile       // in a partition directory
	PartitionMetadataFile = layout.PartitionMetadataFile // in a partition directory
)
