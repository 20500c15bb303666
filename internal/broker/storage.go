package broker

import (
	"context"
	"crypto/rand"
	mathrand "math/rand/v2"
	"time"

	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/logdir"
)

// openDirectories locks the log directories and reads their identity.
func (b *Broker) openDirectories(context.Context) (err error) {
	if b.owned, err = ownership.Open(b.ownershipOptions(b.config().LogDirs)); err == nil {
		b.dirs = b.owned.Logs()
	}
	return err
}

func (b *Broker) ownershipOptions(dirs []string) ownership.Options {
	c := b.config()
	return ownership.Options{Storage: b.dirOptions(dirs), MetadataDir: c.MetadataLogDir, NodeID: c.NodeID,
		ClusterID: b.opts.ClusterID, AcceptStrays: b.opts.AcceptStrays, Log: b.log}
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
	if err := b.owned.WriteBootstrap(); err != nil {
		return err
	}
	options, err := b.quorumOptions()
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
	b.owned.WarnOfMissing(b.quorum.Image())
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
		Assigned: ownership.IsAssigned(image, b.config().NodeID, tp, id)}
	if p := topic.Partition(tp.Partition); p != nil {
		directory, _ := p.Directory(b.config().NodeID)
		a.Directory, a.Sole = directory, len(p.Replicas) == 1
	}
	return a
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

func (b *Broker) quorumOptions() (quorum.Options, error) {
	c, home := b.config(), b.owned.Home()
	decides, err := controller.NodeOptions(b.clusterID(), b.static, b.node.Load)
	if err != nil {
		return quorum.Options{}, err
	}
	var others []string
	for _, d := range b.dirs.Directories() {
		if d.Err == nil && d.Path != home.Path {
			others = append(others, d.Path)
		}
	}
	return quorum.Options{
		FS: b.opts.FS, LogDir: home.Path, OtherDirs: others, DirectoryID: home.ID, NodeID: c.NodeID,
		Controller: controller.New(decides), Shared: b.control != nil,
		Clock: time.Now, Random: rand.Reader, Logger: b.loggers.Logger(loggers.Quorum),
		Endpoints:    b.listeners.ControllerEndpoints(),
		SegmentBytes: c.MetadataLogSegmentBytes, SegmentMs: c.MetadataLogSegmentAge.Milliseconds(),
		SnapshotBytes: c.MetadataLogMaxRecordBytesBetweenSnapshots, SnapshotInterval: neverIfZero(c),
		MaxRetentionBytes: c.MetadataMaxRetentionBytes, MaxRetention: c.MetadataMaxRetention,
		Files: b.files, Pages: b.pages, Background: b.scheduler.Background, After: b.scheduler.After,
	}, nil
}
