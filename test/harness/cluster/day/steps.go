package day

import (
	"fmt"
	"slices"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
)

type step struct {
	name   string
	copies int64            // the number of replicas that the step has to copy
	do     func(*run) error // returns the requests that a broker has refused
}

// The order matters. The elections come while a broker's last start is the one after its crash. The reassignment and
// the moves come after a restart, so the brokers know the logs only from their files.
var steps = []step{
	{"no operation", 0, func(*run) error { return nil }},
	{"three elections of leaders", 0, electEachReplica(eventsTopic)},
	{"three elections of coordinators", 0, electEachReplica(cluster.CoordinatorTopics...)},
	{"election with a truncation", 0, (*run).electWithTruncation},
	{"rolling restart", 0, (*run).restartBrokers},
	{"election after the restart", 0, (*run).electPreferred},
	{"reassignment with two elections", 1, (*run).reassign},
	{"move to another disk", 1, (*run).moveLog},
	{"move back", 1, (*run).moveLog},
	{"config changes", 0, (*run).changeConfigs},
}

func electEachReplica(topics ...string) func(*run) error {
	return func(r *run) error {
		for range r.Brokers {
			for _, topic := range topics {
				r.rotateReplicas(topic)
			}
			for _, topic := range topics {
				r.ElectPreferred(r.t, topic)
			}
			r.settle()
		}
		return nil
	}
}

// rotateReplicas makes the second replica of each partition the preferred one.
func (r *run) rotateReplicas(topic string) {
	var assignment [][]int32
	for _, p := range r.Partitions(r.t, topic) {
		assignment = append(assignment, slices.Concat(p.Replicas[1:], p.Replicas[:1]))
	}
	r.MoveReplicas(r.t, topic, assignment...)
}

func (r *run) electPreferred() error {
	for _, topic := range allTopics() {
		r.ElectPreferred(r.t, topic)
	}
	return nil
}

// electWithTruncation ensures what happens by chance in a busy cluster: a former leader has a record that its successor
// has not fetched. With acks=1, the leader must acknowledge that record although no follower has it.
func (r *run) electWithTruncation() error {
	r.rotateReplicas(eventsTopic)
	leader := r.Broker(r.Partitions(r.t, eventsTopic)[0].Leader)
	for _, n := range r.Brokers {
		r.BlockReplication(n, leader)
	}
	defer r.Heal()
	plain := ledger.Batch{ProducerID: -1, Epoch: -1, Sequence: -1}
	_, err := r.clients.Send(r.t.Context(), leader.Conn, 0, 1, plain, "unreplicated")
	r.ElectPreferred(r.t, eventsTopic)
	if err != nil {
		return fmt.Errorf("a write with acks=1 while the followers are behind: %w", err)
	}
	return nil
}

func (r *run) restartBrokers() error {
	for _, n := range r.Brokers {
		n.RestartAs(r.t, n.Program)
		r.starts++
		r.settle()
	}
	return nil
}

// reassign adds a replica to the compacted partition, and changes the leader twice when most of it has been copied.
func (r *run) reassign() error {
	t, size := r.t, r.options.PartitionBytes
	// A throttle allows ten seconds' worth of bytes at once, so the copy pauses at about two thirds.
	r.setBrokerConfig("follower.replication.throttled.rate", fmt.Sprint(size/15), 3)
	setTopicConfig(t, r.Cluster, compactedName, "follower.replication.throttled.replicas", "0:3")
	r.MoveReplicas(t, compactedName, []int32{1, 2, 3})
	eventually.True(t, "most of the copy", func() bool { return storedBytes(r.Broker(3)) > size*6/10 })
	for _, replicas := range [][]int32{{2, 1, 3}, {1, 2, 3}} {
		r.MoveReplicas(t, compactedName, replicas)
		r.ElectPreferred(t, compactedName)
		r.Logf(t, "broker %d leads, and %s MiB are copied", replicas[0], mebibytes(storedBytes(r.Broker(3))))
		r.clients.AwaitProgress(t)
	}
	setTopicConfig(t, r.Cluster, compactedName, "follower.replication.throttled.replicas", "")
	return nil
}

func (r *run) moveLog() error {
	return r.TryMoveLog(r.t, eventsTopic, r.Broker(r.Partitions(r.t, eventsTopic)[0].Replicas[0]))
}

func (r *run) changeConfigs() error {
	setTopicConfig(r.t, r.Cluster, eventsTopic, "retention.ms", "86400000")
	setTopicConfig(r.t, r.Cluster, eventsTopic, "segment.bytes", "1048576")
	setTopicConfig(r.t, r.Cluster, compactedName, "delete.retention.ms", "3600000")
	r.setBrokerConfig("message.max.bytes", "2097152")
	r.setBrokerConfig("num.replica.fetchers", "2")
	for _, p := range r.Partitions(r.t, eventsTopic) {
		for _, n := range r.Brokers {
			eventually.True(r.t, fmt.Sprintf("%v to apply segment.bytes to partition %d", n, p.Partition),
				func() bool { return len(n.SegmentFiles(eventsTopic, p.Partition)) > 1 })
		}
	}
	return nil
}
