package logdir

import (
	"slices"
	"time"

	"tidemark/internal/storage/jobs/cleaner"
)

// Settings are the broker configs that concern log directories.
type Settings struct {
	RecoveryThreadsPerDataDir    int           // num.recovery.threads.per.data.dir
	InitialTaskDelay             time.Duration // log.initial.task.delay.ms
	RetentionCheckInterval       time.Duration // log.retention.check.interval.ms
	RecoveryPointInterval        time.Duration // log.flush.offset.checkpoint.interval.ms
	StartOffsetInterval          time.Duration // log.flush.start.offset.checkpoint.interval.ms
	ProducerIDExpirationMs       int64         // producer.id.expiration.ms
	ProducerIDExpirationInterval time.Duration // producer.id.expiration.check.interval.ms
	VerifyTransactions           bool          // transaction.partition.verification.enable
	DeleteDelay                  time.Duration // log.segment.delete.delay.ms, also for replicas that have moved
	ScrubInterval                time.Duration // tidemark.scrub.interval.ms; 0 disables checksum scrubbing
	ScrubBytesPerSecond          int64         // tidemark.scrub.bytes.per.second
	KeyIndexBytesPerSecond       int64         // tidemark.key.index.bytes.per.second
	ScrubSealedInterval          time.Duration // tidemark.scrub.sealed.interval.ms; 0 disables rereading
	MoveBytesPerSecond           int64         // replica.alter.log.dirs.io.max.bytes.per.second; 0 pauses moves

	KeepDeleted *time.Duration // tidemark.deleted.topics.keep.ms; nil means DeleteDelay

	Cleaner cleaner.Config // log.cleaner.*; the zero value turns compaction off
}

// DefaultSettings returns Kafka's defaults.
func DefaultSettings() Settings {
	return Settings{
		RecoveryThreadsPerDataDir:    2,
		InitialTaskDelay:             30 * time.Second,
		RetentionCheckInterval:       5 * time.Minute,
		RecoveryPointInterval:        time.Minute,
		StartOffsetInterval:          time.Minute,
		ProducerIDExpirationMs:       86_400_000,
		ProducerIDExpirationInterval: 10 * time.Minute,
		VerifyTransactions:           true,
		DeleteDelay:                  time.Minute,
		ScrubInterval:                time.Hour,
		KeyIndexBytesPerSecond:       200 << 20,
		ScrubBytesPerSecond:          20 << 20,
		ScrubSealedInterval:          30 * 24 * time.Hour,
		MoveBytesPerSecond:           1<<63 - 1,
	}
}

// DynamicSettings holds the settings that can change while the broker runs.
type DynamicSettings struct {
	RecoveryThreadsPerDataDir int            // num.recovery.threads.per.data.dir
	ProducerIDExpirationMs    int64          // producer.id.expiration.ms
	VerifyTransactions        bool           // transaction.partition.verification.enable
	DeleteDelay               time.Duration  // log.segment.delete.delay.ms
	KeepDeleted               *time.Duration // see Settings
	Cordoned                  []string       // cordoned.log.dirs, used for new partitions only as a last resort
	MoveBytesPerSecond        int64          // replica.alter.log.dirs.io.max.bytes.per.second
}

// Configure applies the settings to existing and future logs.
func (m *Manager) Configure(d DynamicSettings) {
	m.mu.Lock()
	c := &m.opts.Settings
	same := c.ProducerIDExpirationMs == d.ProducerIDExpirationMs && c.VerifyTransactions == d.VerifyTransactions
	c.RecoveryThreadsPerDataDir = d.RecoveryThreadsPerDataDir
	c.DeleteDelay = d.DeleteDelay
	c.KeepDeleted = d.KeepDeleted
	c.ProducerIDExpirationMs = d.ProducerIDExpirationMs
	c.VerifyTransactions = d.VerifyTransactions
	c.MoveBytesPerSecond = d.MoveBytesPerSecond
	m.cordoned = slices.Clone(d.Cordoned)
	m.mu.Unlock()
	if same {
		return
	}
	for _, dir := range m.allDirs() {
		for _, log := range m.onlineLogs(dir) {
			log.ConfigureProducers(d.ProducerIDExpirationMs, d.VerifyTransactions)
		}
	}
}

func (m *Manager) settings() Settings {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.opts.Settings
}
