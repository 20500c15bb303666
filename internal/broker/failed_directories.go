package broker

import (
	"fmt"

	"tidemark/internal/kafka"
)

// probeDirectories makes an idle node notice a failed disk as soon as Kafka does, which writes its high watermarks at
// this interval even if they are unchanged.
func (b *Broker) probeDirectories() {
	interval := b.config().ReplicaHighWatermarkCheckpointInterval
	b.scheduler.Every(interval, interval, b.dirs.Probe)
	if b.metadataDir != nil {
		b.scheduler.Every(interval, interval, b.metadataDir.Probe)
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
	switch err := b.metadataFailure(); {
	case err != nil && b.member != nil:
		b.member.fail(err)
	case err != nil:
		b.control.fail(err)
	case b.member != nil:
		b.reportFailed(dir, cause)
	}
}

// metadataFailure returns an error if the directory of the metadata log is offline.
func (b *Broker) metadataFailure() error {
	home, _ := b.metadataDirectory() // a read-only server may have none
	if home.Err == nil {
		return nil
	}
	return fmt.Errorf("log directory %s, which holds the metadata log, has failed: %w; repair it and restart the node",
		home.Path, home.Err)
}
