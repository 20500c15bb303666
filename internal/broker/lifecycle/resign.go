package lifecycle

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/health"
	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
)

// The broker hands over a partition only when its in-sync followers have every acknowledged record, however long that
// takes. The followers of an unreachable broker cannot fetch, so it keeps the partitions that have taken a write with
// acks=1 since the fault began. These behave as in Kafka: writes with acks=1 succeed, the ISR shrinks after
// replica.lag.time.max.ms, and acks=all then needs min.insync.replicas=1. A broker also keeps a partition whose last
// records its hung disk does not deliver.
//
// A broker that can reach no other node cannot find out that it has been replaced as the leader. Writes with acks=all
// to its replicated partitions time out.

// resignTimeout limits each wait for the controller in resign.
const resignTimeout = 5 * time.Second

// resign leaves the ISRs of the partitions, and gives up their leadership. Kafka has no request for that, but the
// controller removes a replica that is assigned to kafka.DirLost. The real directory is then assigned twice: the first
// request makes the replica electable again, and the second elects it if the other replicas have failed meanwhile.
func (m *Manager) resign(ctx context.Context, partitions []health.Partition) error {
	limited, cancel := context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	if err := m.assigning.LockContext(limited); err != nil {
		return err
	}
	defer m.assigning.Unlock()
	defer m.assign.Raise()
	var away, back []controller.DirectoryAssignment
	for _, p := range partitions {
		a := controller.DirectoryAssignment{Directory: kafka.DirLost, TopicID: p.TopicID, Partition: p.Index}
		away = append(away, a)
		a.Directory = p.Directory(m.config().NodeID)
		if dir, found := m.dirs.DirectoryOf(kafka.TopicPartition{Topic: p.Topic, Partition: p.Index}); found {
			a.Directory = dir.ID
		}
		if !m.lost.has(p.ID()) {
			back = append(back, a)
		}
	}
	err := m.submitAssignments(limited, away)
	limited, cancel = context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	return errors.Join(err, m.submitAssignments(limited, back), m.submitAssignments(limited, back))
}

// resignSoon implements replica.Cluster.Resign.
func (m *Manager) resignSoon(id kafka.TopicIDPartition, r replica.Resignation) {
	m.resigning.Store(id, r)
	m.assign.Raise()
}

// resignRequested resigns the replicas that were passed to resignSoon, if another in-sync replica can take over.
func (m *Manager) resignRequested() {
	image := m.observer.Image()
	node := m.config().NodeID
	canTakeOver := func(id int32) bool { return id != node && image.Broker(id) != nil && image.Broker(id).Active() }
	var partitions []health.Partition
	reasons := map[kafka.TopicIDPartition]replica.Resignation{}
	for key, reason := range m.resigning.Range {
		m.resigning.Delete(key)
		id := key.(kafka.TopicIDPartition)
		topic := image.TopicByID(id.TopicID)
		if topic == nil || topic.Partition(id.Partition) == nil {
			continue
		}
		if p := describePartition(topic, id.Partition, 1); slices.Contains(p.ISR, node) &&
			slices.ContainsFunc(p.ISR, canTakeOver) {
			partitions = append(partitions, p)
			reasons[id] = reason.(replica.Resignation)
		}
	}
	if len(partitions) == 0 {
		return
	}
	resume := m.lease.Suspend()
	defer resume()
	pollBriefly(m.loopCtx, func() bool { return !slices.ContainsFunc(partitions, listedIn(m.lease.Unreplicated())) })
	unreplicated := m.lease.Unreplicated()
	partitions = slices.DeleteFunc(partitions, func(p health.Partition) bool {
		return unreplicated[p.ID()] && !reasons[p.ID()].Diverged
	})
	for _, p := range partitions {
		m.o.Log.Warn("a replica leaves the ISR", "partition",
			kafka.TopicPartition{Topic: p.Topic, Partition: p.Index}.String(), "cause", reasons[p.ID()].Cause)
	}
	if err := m.resign(m.loopCtx, partitions); err != nil && m.loopCtx.Err() == nil {
		m.o.Log.Warn("cannot hand partitions to other brokers", "error", err)
	}
}

// Rejects reports whether the connection of a request must be closed, because the response would rest on outdated
// metadata. Every client then asks another broker, which no error code achieves.
func (m *Manager) Rejects(key int16) bool {
	if !m.staleMetadata.Load() {
		return false
	}
	switch kmsg.Key(key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, protocol.KeyNodeRPC:
		return false
	case kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch, kmsg.WriteTxnMarkers,
		protocol.KeyFindRanges:
		return m.servesNothing.Load()
	case kmsg.Metadata, kmsg.FindCoordinator, kmsg.DescribeCluster, kmsg.DescribeTopicPartitions:
		return true
	}
	return !m.coordinates.Load()
}

// heartbeatsOverdue reports whether the controller may have fenced the broker without its knowledge.
func (m *Manager) heartbeatsOverdue() bool {
	interval := m.config().Member.HeartbeatInterval
	if m.currentState() == shuttingDown {
		interval = max(interval, active.ShutdownSilence)
	}
	return m.sinceLastHeartbeat() > interval+time.Second
}
