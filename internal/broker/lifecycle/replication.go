package lifecycle

import (
	"context"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
)

// Replication connects the partitions to their leaders and to the controller. Call it before Register.
func (m *Manager) Replication(peers Peers) *replica.Cluster {
	return &replica.Cluster{BrokerEpoch: m.Epoch, Connect: peers.connectToLeader, Settings: m.replicaSettings,
		Clock: m.o.Clock, Standby: m.o.StayFenced, Resign: m.resignSoon, Created: m.assign.Raise,
		AcceptsLoss: m.lost.isAccepted, Lease: m.lease,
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
