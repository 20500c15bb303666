package broker

import (
	"context"
	"fmt"
	"time"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
)

func (b *Broker) makeBrokerDialer(context.Context) (err error) {
	b.member.brokers, err = b.listeners.BrokerDialer()
	return err
}

// replication connects the partitions to their leaders and to the controller. It returns nil for a single node.
func (b *Broker) replication() *replica.Cluster {
	if b.member == nil {
		return nil
	}
	return &replica.Cluster{BrokerEpoch: func() int64 { return b.epoch }, Connect: b.connectToLeader,
		Settings: b.replicaSettings, Clock: time.Now, Standby: b.standby(), Resign: b.resign,
		Created: b.member.assign.Raise,
		AlterPartition: func(ctx context.Context, c controller.AlterPartition) (controller.AlterPartitionResult, error) {
			return quorum.Ask[controller.AlterPartitionResult](ctx, b.quorum, c, auth.Anonymous)
		}}
}

func (b *Broker) connectToLeader(_ context.Context, leader *metadata.Broker) (replica.Conn, error) {
	conn, err := b.connectToBroker(leader, b.config().Member.ReplicaSocketTimeout)
	if err != nil {
		return nil, err
	}
	return conn, nil
}

func (b *Broker) connectToBroker(other *metadata.Broker, timeout time.Duration) (*peer.Conn, error) {
	c := b.config()
	e, found := other.Endpoint(c.InterBrokerListenerName)
	if !found {
		return nil, fmt.Errorf("broker %d has no listener named %s", other.ID, c.InterBrokerListenerName)
	}
	return b.member.brokers.To(hostPort(e), timeout), nil
}

func (b *Broker) replicaSettings() replica.Settings {
	c := &b.config().Member
	return replica.Settings{LagTime: c.ReplicaLagTime, FetchWait: c.FetchWait, FetchBackoff: c.FetchBackoff,
		Fetchers: c.Fetchers, FetchMinBytes: c.FetchMinBytes,
		FetchMaxBytes: c.FetchMaxBytes, ResponseMaxBytes: c.FetchResponseMaxBytes, RackAware: c.RackAware,
		ThrottleWindows: quota.Windows{Num: int(c.ThrottleWindows), Size: c.ThrottleWindowSize}}
}
