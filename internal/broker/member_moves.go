package broker

import (
	"context"
	"time"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/logdir"
)

// moveTimeout limits each wait of a move for the controller. During one of them, the partition and new images wait too.
const moveTimeout = 2 * time.Second

// holdAsMember is holdPartition for a broker in a cluster. It first records the present directory, so that a move
// waits without blocking its partition while the controllers are away. A lost log must be in sync again before it
// moves, because recording a directory makes it electable.
func (b *Broker) holdAsMember(tp kafka.TopicPartition, work func(logdir.Record) error) error {
	b.assigning.Lock()
	defer b.assigning.Unlock()
	p, err := b.replicas.Partition(tp.Topic, tp.Partition)
	present, found := b.dirs.DirectoryOf(tp)
	if err != nil || !found || b.recordedDirectory(b.quorum.Image(), p) == kafka.DirLost ||
		b.recordDirectory(p, present.ID) != nil {
		return commitlog.ErrClosed
	}
	err = b.replicas.Hold(p, func() error {
		return work(func(directory kafka.UUID) error { return b.recordDirectory(p, directory) })
	})
	// The next move of this partition is refused as long as the image names its target.
	ctx, cancel := context.WithTimeout(b.member.working, moveTimeout)
	defer cancel()
	present, _ = b.dirs.DirectoryOf(tp)
	if b.awaitImage(ctx, func(image *metadata.Image) bool { return b.recordedDirectory(image, p) == present.ID }) != nil {
		b.assignDirectoriesSoon()
	}
	return err
}

// recordedDirectory returns the zero id if the image has no replica of the partition on this broker.
func (b *Broker) recordedDirectory(image *metadata.Image, p *replica.Partition) (directory kafka.UUID) {
	if topic := image.TopicByID(p.TopicID); topic != nil && topic.Partition(p.ID) != nil {
		directory, _ = topic.Partition(p.ID).Directory(b.config().NodeID)
	}
	return directory
}

func (b *Broker) recordDirectory(p *replica.Partition, directory kafka.UUID) error {
	ctx, cancel := context.WithTimeout(b.member.working, moveTimeout)
	defer cancel()
	command := controller.AssignReplicasToDirs{BrokerID: b.config().NodeID, BrokerEpoch: b.epoch,
		Assignments: []controller.DirectoryAssignment{{Directory: directory, TopicID: p.TopicID, Partition: p.ID}}}
	result, err := quorum.Ask[controller.AssignReplicasToDirsResult](ctx, b.quorum, command, auth.Anonymous)
	if err == nil && result.Errs[0] != nil {
		return result.Errs[0]
	}
	return err
}
