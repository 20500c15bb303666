package broker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	mathrand "math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/logdir"
)

// openDirectories locks the log directories and reads their identity.
func (b *Broker) openDirectories(context.Context) error {
	dirs, err := logdir.Open(b.dirOptions(b.config().LogDirs))
	var foreign *logdir.IdentityError
	if errors.As(err, &foreign) {
		return &RefusedError{Reason: foreign.Error(), Dirs: foreign.Together, Cause: err}
	}
	if err != nil {
		return err
	}
	b.dirs = dirs
	return b.openMetadataDirectory()
}

func (b *Broker) dirOptions(dirs []string) logdir.Options {
	return logdir.Options{Replicated: b.member != nil,
		FS: b.opts.FS, Dirs: dirs, Settings: dirSettings(b), Clock: time.Now, Rand: mathrand.Uint64, NewID: ids.New,
		Scheduler: b.scheduler, Logger: b.loggers.Logger(loggers.LogDir), Files: b.files, Pages: b.pages, Metrics: &b.logs,
		Memory: b.decompression, Offline: b.directoryFailed,
		Online: b.directoryOnline, AcceptLost: b.opts.AcceptLostLogs, Hold: b.holdPartition,
	}
}

func dirSettings(b *Broker) logdir.Settings {
	c := b.config()
	return logdir.Settings{
		RecoveryThreadsPerDataDir:    int(c.NumRecoveryThreadsPerDataDir),
		InitialTaskDelay:             c.LogInitialTaskDelay,
		RetentionCheckInterval:       c.LogRetentionCheckInterval,
		FlushSchedulerInterval:       c.LogFlushSchedulerInterval,
		RecoveryPointInterval:        c.LogFlushOffsetCheckpointInterval,
		StartOffsetInterval:          c.LogFlushStartOffsetCheckpointInterval,
		ProducerIDExpirationMs:       c.ProducerIDExpiration.Milliseconds(),
		ProducerIDExpirationInterval: c.ProducerIDExpirationCheckInterval,
		VerifyTransactions:           c.Transactions.VerifyPartitions,
		DeleteDelay:                  c.LogSegmentDeleteDelay,
		KeepDeleted:                  c.KeepDeletedTopics,
		ScrubInterval:                c.ScrubInterval,
		ScrubBytesPerSecond:          c.ScrubBytesPerSecond,
		ScrubSealedInterval:          c.ScrubSealedInterval,
		Cleaner:                      cleanerConfig(c),
	}
}

// openMetadata replays the metadata log, or creates one if the log directories are new.
func (b *Broker) openMetadata(context.Context) error {
	home, err := b.metadataDirectory()
	if err != nil {
		return err
	}
	if err := b.writeBootstrap(home); err != nil {
		return err
	}
	options, err := b.quorumOptions(home)
	if err != nil {
		return err
	}
	options.Preview, b.preview = b.preview, nil
	q, err := quorum.Open(options)
	if err != nil {
		return err
	}
	b.quorum = q
	b.scheduler.Every(roomCheck, roomCheck, func() { q.Settle() })
	b.scheduler.Every(snapshotCheck, snapshotCheck, func() {
		if _, _, err := q.MaybeSnapshot(); err != nil && !quorum.IsFailure(err) {
			b.log.Error("cannot write a snapshot of the metadata", "error", err)
		}
	})
	return nil
}

// roomCheck is the interval for retrying metadata writes that wait in memory because the disk was full.
const roomCheck = time.Second

// snapshotCheck is the interval for checking whether a metadata snapshot is due.
const snapshotCheck = 10 * time.Second

// neverIfZero converts the snapshot interval: "never" is 0 in Kafka's config, but negative in package quorum.
func neverIfZero(c *config.Broker) time.Duration {
	if c.MetadataLogMaxSnapshotInterval == 0 {
		return -1
	}
	return c.MetadataLogMaxSnapshotInterval
}

// metadataDirectory returns the log directory that holds, or will hold, the metadata log.
func (b *Broker) metadataDirectory() (logdir.Directory, error) {
	if b.metadataDir != nil {
		return b.metadataDir.Directories()[0], nil
	}
	want, err := filepath.Abs(b.config().MetadataLogDir)
	if err != nil {
		return logdir.Directory{}, err
	}
	for _, d := range b.dirs.Directories() {
		if d.Path == want {
			return d, nil
		}
	}
	return logdir.Directory{}, errSeparateMetadata
}

// writeBootstrap writes the first records of a new cluster, as "kafka-storage format" does. If a metadata log exists,
// it does nothing.
func (b *Broker) writeBootstrap(home logdir.Directory) error {
	_, err := b.opts.FS.Stat(filepath.Join(home.Path, layout.MetadataFolder))
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, d := range append(b.dirs.Directories(), home) {
		if d.Err != nil {
			continue
		}
		if err := quorum.WriteBootstrap(b.opts.FS, d.Path, time.Now()); err != nil {
			return fmt.Errorf("format log directory %s: %w", d.Path, err)
		}
	}
	return nil
}

func (b *Broker) makeReplicas(context.Context) error {
	b.applyConfigs(b.quorum.Image())
	b.replicas = replica.NewManager(replica.Options{NodeID: b.config().NodeID, Dirs: b.dirs,
		TopicConfig: b.topicConfig, Timer: replica.RealTimer, Leadership: b.leadership,
		Logger: b.loggers.Logger(loggers.Replica), Cluster: b.replication()})
	b.metrics.WatchReplicas(b.replicas)
	b.markers.Replicas = b.replicas
	return nil
}

// loadPartitions opens the logs and gives every partition its role.
func (b *Broker) loadPartitions(ctx context.Context) error {
	if err := b.loadLogs(ctx, b.quorum.Image); err != nil {
		return err
	}
	b.warnOfMissing(b.quorum.Image())
	b.quorum.Subscribe(b.follow)
	b.scheduleHighWatermarks()
	return nil
}

func (b *Broker) loadLogs(ctx context.Context, image func() *metadata.Image) error {
	return b.dirs.Load(ctx, func(tp kafka.TopicPartition, id kafka.UUID) logdir.Assignment {
		return b.assignment(image(), tp, id)
	})
}

func (b *Broker) scheduleHighWatermarks() {
	interval := b.config().ReplicaHighWatermarkCheckpointInterval
	b.scheduler.Every(interval, interval, b.replicas.CheckpointHighWatermarks)
}

// assignment returns the metadata's view of a partition that was found in a log directory.
func (b *Broker) assignment(image *metadata.Image, tp kafka.TopicPartition, id kafka.UUID) logdir.Assignment {
	topic := image.Topic(tp.Topic)
	if topic == nil || id != kafka.ZeroUUID && topic.ID != id {
		return logdir.Assignment{Config: commitlog.DefaultConfig()}
	}
	a := logdir.Assignment{TopicID: topic.ID, Config: b.topicConfig(image, tp.Topic).Log,
		Assigned: b.isAssigned(image, tp, id)}
	if p := topic.Partition(tp.Partition); p != nil {
		directory, _ := p.Directory(b.config().NodeID)
		a.Directory, a.Sole = directory, len(p.Replicas) == 1
	}
	return a
}

// isAssigned reports whether the metadata places a replica of the partition on this node. id is the topic id from the
// folder, or zero if the folder has none.
func (b *Broker) isAssigned(image *metadata.Image, tp kafka.TopicPartition, id kafka.UUID) bool {
	topic := image.Topic(tp.Topic)
	if topic == nil || id != kafka.ZeroUUID && topic.ID != id {
		return false
	}
	p := topic.Partition(tp.Partition)
	return p != nil && slices.Contains(p.Replicas, b.config().NodeID)
}

// topicConfig resolves a topic's configs. Overrides were checked when they were set, but another Kafka version may have
// stored values that are invalid here. They are left out, with a warning.
func (b *Broker) topicConfig(image *metadata.Image, topic string) replica.TopicConfig {
	node := b.node.Load()
	overrides := image.Config(metadata.TopicConfigs(topic)).Map()
	log, err := node.Topic(overrides)
	if err != nil {
		b.log.Warn("topic has invalid configs; ignoring them", "topic", topic, "error", err)
		log, _ = node.Topic(node.ValidOverrides(overrides))
	}
	return replica.TopicConfig{Log: log, MinInSyncReplicas: int(log.MinInsyncReplicas)}
}
