package single

import (
	"context"
	"errors"
	"slices"

	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// Unlike Kafka and a Tidemark cluster, a single node remains the leader of the offline partitions, so kafka-topics
// --describe --unavailable-partitions does not list them. tidemark why reports them, and
// tidemark_controller_offline_partitions counts them.

// assignDirectories corrects the metadata if it places one of the partitions in the wrong log directory (KIP-858). With
// a single log directory the controller assigns it without being asked.
func (n *Node) assignDirectories(ctx context.Context, partitions []*replica.Partition) error {
	n.assigning.Lock()
	defer n.assigning.Unlock()
	image := n.o.Quorum.Image()
	if !metadata.SupportsDirectories(image.MetadataVersion()) {
		return nil
	}
	command := controller.AssignReplicasToDirs{BrokerID: n.config().NodeID, BrokerEpoch: n.epoch}
	for _, p := range partitions {
		dir, ok := n.dirs.DirectoryOf(p.Name())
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
	result, err := quorum.Ask[controller.AssignReplicasToDirsResult](ctx, n.o.Quorum, command, auth.Anonymous)
	for _, rejected := range result.Errs {
		if rejected != nil && !errors.Is(rejected, controller.ErrUnknownTopicID) { // the topic may just have been deleted
			return rejected
		}
	}
	return err
}

// assignDirectoriesSoon runs assignDirectories in the background, because the caller may be applying an image and must
// not wait for the next one.
func (n *Node) assignDirectoriesSoon(partitions []*replica.Partition) {
	n.o.Scheduler.Soon(func() {
		if !n.o.Ready() {
			return
		}
		if err := n.assignDirectories(context.Background(), partitions); err != nil && !quorum.IsFailure(err) {
			n.o.Log.Warn("cannot record the log directories of partitions in the metadata", "error", err)
		}
	})
}

// changedPartitions returns the partitions that a metadata change has created or updated.
func (n *Node) changedPartitions(d *metadata.Delta) (changed []*replica.Partition) {
	local := d.LocalChanges(n.config().NodeID)
	for _, tp := range slices.Concat(local.Leaders, local.Followers) {
		if p, err := n.o.Replicas.PartitionByID(tp.Topic.ID, tp.ID); err == nil {
			changed = append(changed, p)
		}
	}
	return changed
}

// AnnounceOnline records in the metadata which log directories have come back since the broker registered, and
// continues the unfinished moves between them.
func (n *Node) AnnounceOnline() {
	command := controller.DirectoriesOnline{BrokerID: n.config().NodeID, BrokerEpoch: n.epoch,
		LogDirs: n.o.Dirs.OnlineIDs()}
	_, err := n.o.Quorum.Submit(context.Background(), command, auth.Anonymous)
	if err != nil && !quorum.IsFailure(err) {
		n.o.Log.Warn("cannot record in the metadata that a log directory is online again", "error", err)
	}
	n.assignDirectoriesSoon(n.o.Replicas.Partitions())
	n.dirs.ResumeMoves()
}

// AnnounceCordoned records in the metadata which log directories take no new partitions (KIP-1066).
func (n *Node) AnnounceCordoned() {
	self := n.o.Quorum.Image().Broker(n.config().NodeID)
	if self == nil || slices.Equal(self.CordonedLogDirs, n.cordonedIDs()) {
		return
	}
	if _, err := n.heartbeat(context.Background(), false); err != nil && !quorum.IsFailure(err) {
		n.o.Log.Warn("cannot record the cordoned log directories in the metadata", "error", err)
	}
}

// cordonedIDs returns the ids of the log directories that take no new partitions. It returns nil if neither the config
// nor the metadata lists any.
func (n *Node) cordonedIDs() []kafka.UUID {
	paths := settings.CordonedPaths(n.config())
	self := n.o.Quorum.Image().Broker(n.config().NodeID)
	if len(paths) == 0 && (self == nil || len(self.CordonedLogDirs) == 0) {
		return nil
	}
	ids := []kafka.UUID{}
	for _, d := range n.dirs.Directories() {
		if slices.Contains(paths, d.Path) {
			ids = append(ids, d.ID)
		}
	}
	slices.SortFunc(ids, kafka.UUID.Compare)
	return ids
}
