package broker

import (
	"context"
	"errors"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// assignDirectories corrects the metadata if it places a partition in the wrong log directory (KIP-858). With a single
// log directory the controller assigns it without being asked.
func (b *Broker) assignDirectories(ctx context.Context) error {
	b.assigning.Lock()
	defer b.assigning.Unlock()
	image := b.quorum.Image()
	if !metadata.SupportsDirectories(image.MetadataVersion()) {
		return nil
	}
	command := controller.AssignReplicasToDirs{BrokerID: b.config().NodeID, BrokerEpoch: b.epoch}
	for _, p := range b.replicas.Partitions() {
		dir, ok := b.dirs.DirectoryOf(p.Name())
		topic := image.TopicByID(p.TopicID)
		if !ok || dir.Err != nil || topic == nil {
			continue
		}
		known := topic.Partition(p.ID)
		if known == nil || len(known.Directories) != 1 || known.Directories[0] == dir.ID {
			continue
		}
		command.Assignments = append(command.Assignments, controller.DirectoryAssignment{
			Directory: dir.ID, TopicID: p.TopicID, Partition: p.ID})
	}
	if len(command.Assignments) == 0 {
		return nil
	}
	result, err := quorum.Ask[controller.AssignReplicasToDirsResult](ctx, b.quorum, command, auth.Anonymous)
	for _, refused := range result.Errs {
		if refused != nil && !errors.Is(refused, controller.ErrUnknownTopicID) { // the topic may just have been deleted
			return refused
		}
	}
	return err
}

// assignDirectoriesSoon works in the background, because the caller is applying an image and must not wait for the next
// one.
func (b *Broker) assignDirectoriesSoon() {
	if b.member != nil {
		b.member.assign.Raise()
		return
	}
	b.scheduler.Soon(func() {
		if !b.ready.Load() {
			return
		}
		if err := b.assignDirectories(context.Background()); err != nil && !quorum.IsFailure(err) {
			b.log.Warn("cannot record the log directories of partitions in the metadata", "error", err)
		}
	})
}
