package settings

import (
	"path/filepath"

	"tidemark/internal/config"
	"tidemark/internal/storage/jobs/cleaner"
	"tidemark/internal/storage/logdir"
)

// Directories returns the settings with which log directories are opened.
func Directories(c *config.Broker) logdir.Settings {
	return logdir.Settings{
		RecoveryThreadsPerDataDir:    int(c.NumRecoveryThreadsPerDataDir),
		InitialTaskDelay:             c.LogInitialTaskDelay,
		RetentionCheckInterval:       c.LogRetentionCheckInterval,
		RecoveryPointInterval:        c.LogFlushOffsetCheckpointInterval,
		StartOffsetInterval:          c.LogFlushStartOffsetCheckpointInterval,
		ProducerIDExpirationMs:       c.ProducerIDExpiration.Milliseconds(),
		ProducerIDExpirationInterval: c.ProducerIDExpirationCheckInterval,
		VerifyTransactions:           c.Transactions.VerifyPartitions,
		DeleteDelay:                  c.LogSegmentDeleteDelay,
		KeepDeleted:                  new(c.KeepDeletedTopics),
		KeyIndexBytesPerSecond:       c.KeyIndexBytesPerSecond,
		ScrubInterval:                c.ScrubInterval,
		ScrubBytesPerSecond:          c.ScrubBytesPerSecond,
		ScrubSealedInterval:          c.ScrubSealedInterval,
		Cleaner:                      Cleaner(c),
	}
}

// DynamicDirectories returns the settings of log directories that can change while they are open.
func DynamicDirectories(c *config.Broker) logdir.DynamicSettings {
	return logdir.DynamicSettings{
		RecoveryThreadsPerDataDir: int(c.NumRecoveryThreadsPerDataDir),
		ProducerIDExpirationMs:    c.ProducerIDExpiration.Milliseconds(),
		VerifyTransactions:        c.Transactions.VerifyPartitions,
		DeleteDelay:               c.LogSegmentDeleteDelay,
		KeepDeleted:               new(c.KeepDeletedTopics),
		Cordoned:                  CordonedPaths(c),
		MoveBytesPerSecond:        c.MoveBytesPerSecond,
	}
}

// CordonedPaths returns the absolute paths of the log directories that take no new partitions.
func CordonedPaths(c *config.Broker) []string {
	var out []string
	for _, dir := range c.CordonedLogDirs {
		if path, err := filepath.Abs(dir); err == nil {
			out = append(out, path)
		}
	}
	return out
}

// Cleaner returns the settings of compaction.
func Cleaner(c *config.Broker) cleaner.Config {
	out := cleaner.Config{Threads: int(c.LogCleanerThreads), DedupeBufferBytes: c.LogCleanerDedupeBufferSize,
		LoadFactor: c.LogCleanerLoadFactor, IOBufferBytes: int(c.LogCleanerIOBufferSize),
		BytesPerSecond: c.LogCleanerMaxBytesPerSec, Backoff: c.LogCleanerBackoff}
	if !c.LogCleanerEnable {
		out.Threads = 0
	}
	return out
}
