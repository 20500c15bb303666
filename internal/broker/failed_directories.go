package broker

import (
	"context"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
)

// probeDirectories makes an idle node notice a failed disk as soon as Kafka does, which writes its high watermarks at
// this interval even if they are unchanged.
func (b *Broker) probeDirectories() {
	interval := b.config().ReplicaHighWatermarkCheckpointInterval
	for _, set := range b.owned.Sets() {
		b.scheduler.Every(interval, interval, set.Probe)
	}
}

// directoryFailed is called by logdir, possibly while partitions are still loading. It must not block, because the
// append that hit the failure holds its partition's lock.
func (b *Broker) directoryFailed(dir string, partitions []kafka.TopicPartition, err error) {
	if b.member != nil || b.control != nil {
		b.scheduler.Soon(func() { b.tellCluster(dir, err) })
	}
	if b.replicas != nil {
		b.scheduler.Soon(func() { b.replicas.Offline(dir, partitions, err) })
	}
}

// tellCluster reports a failed directory to the controller. A node that has lost its metadata log stops instead.
func (b *Broker) tellCluster(dir string, cause error) {
	switch err := b.owned.HomeFailure(); {
	case err != nil && b.member != nil:
		b.member.fail(err)
	case err != nil:
		b.control.fail(err)
	case b.member != nil:
		b.reportFailed(dir, cause)
	}
}

// directoryOnline is called by logdir when a log directory or a single partition has come back.
func (b *Broker) directoryOnline(_ string, partitions []kafka.TopicPartition) {
	b.scheduler.Soon(func() {
		b.replicas.Online(partitions)
		if b.ready.Load() {
			b.announceOnline()
		}
	})
}

// announceOnline records in the metadata which log directories have come back since the broker registered, and
// continues the unfinished moves between them.
func (b *Broker) announceOnline() {
	if b.member == nil { // the directories of a member come back only with a restart
		command := controller.DirectoriesOnline{BrokerID: b.config().NodeID, BrokerEpoch: b.epoch,
			LogDirs: b.owned.OnlineIDs()}
		_, err := b.quorum.Submit(context.Background(), command, auth.Anonymous)
		if err != nil && !quorum.IsFailure(err) {
			b.log.Warn("cannot record in the metadata that a log directory is online again", "error", err)
		}
	}
	b.assignDirectoriesSoon()
	b.dirs.ResumeMoves()
}
