package lifecycle

import (
	"context"
	"slices"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
	"tidemark/internal/storage/logdir"
)

// Replication connects the partitions to their leaders and to the controller. Call it before Register.
func (m *Manager) Replication(peers Peers) *replica.Cluster {
	previous := int64(-1)
	var survivors []logdir.LogFiles
	if last := m.observer.Image().Broker(m.config().NodeID); last != nil {
		previous = last.Epoch
		survivors = slices.DeleteFunc(m.dirs.Survivors(previous), func(f logdir.LogFiles) bool {
			recordsFailures := metadata.SupportsDirectories(m.observer.Image().MetadataVersion())
			return recordsFailures && !slices.Contains(last.LogDirs, f.DirectoryID())
		})
	}
	return &replica.Cluster{BrokerEpoch: m.Epoch, Connect: peers.connectToLeader, Settings: m.replicaSettings,
		Clock: m.o.Clock, Standby: m.o.StayFenced, Resign: m.resignSoon, Created: m.assign.Raise,
		PreviousBrokerEpoch: previous, AcceptsLoss: m.lost.isAccepted, Lease: m.lease, Survivors: survivors,
		AlterPartition: func(ctx context.Context, c controller.AlterPartition) (controller.AlterPartitionResult, error) {
			return quorum.Ask[controller.AlterPartitionResult](ctx, m.observer, c, auth.Anonymous)
		}}
}

func (m *Manager) replicaSettings() replica.Settings {
	c := &m.config().Member
	return replica.Settings{LagTime: c.ReplicaLagTime, FetchWait: c.FetchWait, FetchBackoff: c.FetchBackoff,
		Fetchers: c.Fetchers, FetchMinBytes: c.FetchMinBytes,
		FetchMaxBytes: c.FetchMaxBytes, ResponseMaxBytes: c.FetchResponseMaxBytes, RackAware: c.RackAware,
		ThrottleWindows: quota.Windows{Num: int(c.ThrottleWindows), Size: c.ThrottleWindowSize}}
}
