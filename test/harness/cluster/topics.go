package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/test/harness/must"
)

// FillTopic writes a number of records to each partition.
func (c *Cluster) FillTopic(t testing.TB, topic string, counts ...int) {
	t.Helper()
	client := c.Client(t) // an older client would know the id of an earlier topic of this name
	defer client.Close()
	var records []*kgo.Record
	for partition, count := range counts {
		for range count {
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(partition), Value: []byte(topic)})
		}
	}
	must.Succeed(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

// CheckTopic checks that the preferred leader of each partition offers all records, and that every replica has them.
func (c *Cluster) CheckTopic(t testing.TB, topic string, counts ...int) {
	t.Helper()
	partitions := c.WaitInSync(t, topic)
	c.ElectPreferred(t, topic)
	client := c.Client(t)
	defer client.Close()
	var starts kadm.ListedOffsets
	Retry(t, "the start offsets of "+topic, func(ctx context.Context) (err error) {
		starts, err = kadm.NewClient(client).ListStartOffsets(ctx, topic)
		return errors.Join(err, starts.Error())
	})
	replicas, err := c.storedReplicas(topic, partitions)
	must.Succeed(t, err)
	for partition, count := range counts {
		if start, listed := starts.Lookup(topic, int32(partition)); !listed || start.Offset != 0 {
			t.Fatalf("%s-%d starts at %d, want 0", topic, partition, start.Offset)
		}
		for _, l := range replicas[partition] {
			if len(l.Records) != count {
				t.Fatalf("broker %d has %d records of %s-%d, want %d", l.node, len(l.Records), topic, partition, count)
			}
		}
	}
}

// DeleteRecords raises the start offset of all partitions.
func (c *Cluster) DeleteRecords(t testing.TB, topic string, before int64) {
	t.Helper()
	client := c.Client(t)
	defer client.Close()
	var offsets kadm.Offsets
	for _, p := range c.WaitInSync(t, topic) {
		offsets.AddOffset(topic, p.Partition, before, -1)
	}
	Retry(t, "the deletion of records of "+topic, func(ctx context.Context) error {
		responses, err := kadm.NewClient(client).DeleteRecords(ctx, offsets)
		return errors.Join(err, responses.Error())
	})
}

// DeleteTopic waits until no live broker shows the topic.
func (c *Cluster) DeleteTopic(t testing.TB, topic string) {
	t.Helper()
	Retry(t, "the deletion of "+topic, func(ctx context.Context) error {
		req := kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, TopicNames: []string{topic},
			Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}}
		if _, err := req.RequestWith(ctx, c); err != nil {
			return err
		}
		for _, n := range c.LiveBrokers() {
			if m, err := n.Metadata(ctx, topic); err != nil {
				return err
			} else if m.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
				return fmt.Errorf("%v still shows it", n)
			}
		}
		return nil
	})
}

// MoveReplicas gives each partition its list of replicas, and waits for the end of the reassignment.
func (c *Cluster) MoveReplicas(t testing.TB, topic string, replicas ...[]int32) {
	t.Helper()
	plan := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}
	for i, ids := range replicas {
		plan.Partitions = append(plan.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(i), Replicas: ids})
	}
	Retry(t, "the reassignment of "+topic, func(ctx context.Context) error {
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.Topics = append(req.Topics, plan)
		_, err := c.Request(ctx, req)
		if err == nil {
			_, err = c.CheckPartitions(ctx, topic, func(p Partition) bool {
				return slices.Equal(p.Replicas, replicas[p.Partition])
			})
		}
		return err
	})
}

// TransactionCoordinator returns the broker that coordinates a transactional id.
func (c *Cluster) TransactionCoordinator(t testing.TB, id string) (n *Node) {
	t.Helper()
	Retry(t, "the coordinator of "+id, func(ctx context.Context) error {
		req := kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{id}}
		resp, err := req.RequestWith(ctx, c)
		if err == nil {
			err = kerr.ErrorForCode(resp.Coordinators[0].ErrorCode)
		}
		if err == nil {
			n = c.Broker(resp.Coordinators[0].NodeID)
		}
		return err
	})
	return n
}

// WantMetadataWritable creates a topic through the last live broker, and waits until all of them show it.
func (c *Cluster) WantMetadataWritable(t *testing.T) {
	t.Helper()
	live := c.LiveBrokers()
	c.CreateTopic(t, fmt.Sprint("probe-", time.Now().UnixNano()), nil, []int32{live[len(live)-1].ID})
}

// GrowMetadataLog changes a long config of a topic again and again.
func (c *Cluster) GrowMetadataLog(t *testing.T, topic string, bytes int) {
	for grown := 0; grown < bytes; {
		value := fmt.Sprintf("%032000d", 1<<40+grown) // a value has at most 32 767 bytes
		Retry(t, "a long config", func(ctx context.Context) error {
			return RequestConfig(ctx, c, topic, "flush.ms", value)
		})
		grown += len(value)
	}
}

// MakeLeader makes a broker the leader of all partitions of a topic that have a replica on it.
func (c *Cluster) MakeLeader(t testing.TB, topic string, n *Node) {
	t.Helper()
	var orders [][]int32
	for _, p := range c.WaitInSync(t, topic) {
		if slices.Contains(p.Replicas, n.ID) {
			p.Replicas = append([]int32{n.ID}, without(p.Replicas, n.ID)...)
		}
		orders = append(orders, p.Replicas)
	}
	c.MoveReplicas(t, topic, orders...)
	c.ElectPreferred(t, topic)
}

// PlaceTransactions moves the partitions of the transaction log, and lets their first replicas lead.
func (c *Cluster) PlaceTransactions(t *testing.T, replicas ...[]int32) {
	t.Helper()
	c.TransactionCoordinator(t, "any") // this creates the topic
	c.MoveReplicas(t, kafka.TransactionsTopic, replicas...)
	c.ElectPreferred(t, kafka.TransactionsTopic)
}

// awaitAgreement waits until all brokers know the same leader epochs. If the next fault left only a broker with old
// metadata, the client library would return to a deposed leader, and reset its producer there.
func (c *Cluster) awaitAgreement(t testing.TB, topic string) {
	t.Helper()
	newest := map[int32]int32{}
	for range 2 { // the first pass finds the newest epochs
		c.WaitFor(t, topic, "the same leader epochs", func(p Partition) bool {
			newest[p.Partition] = max(newest[p.Partition], p.LeaderEpoch)
			return p.LeaderEpoch == newest[p.Partition]
		})
	}
}

// ReassignmentRequest returns the request that gives one partition other replicas.
func ReassignmentRequest(topic string, id int32, replicas []int32, mayChangeFactor bool) kmsg.Request {
	target := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: id, Replicas: replicas}
	return &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 60_000, AllowReplicationFactorChange: mayChangeFactor,
		Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{target}}}}
}

// WantNoTopic checks that a broker neither shows nor stores a topic.
func (n *Node) WantNoTopic(t *testing.T, topic string) {
	t.Helper()
	m, err := n.Metadata(t.Context(), topic)
	must.Succeed(t, err)
	if m.Topics[0].ErrorCode == 0 || n.Exists(filepath.Join(n.Dir(), topic+"-0")) {
		t.Errorf("%v acted on the uncommitted topic %s", n, topic)
	}
}

// assignment returns the replicas of each partition.
func (c *Cluster) assignment(t testing.TB, topic string) (replicas [][]int32) {
	t.Helper()
	for _, p := range c.Partitions(t, topic) {
		replicas = append(replicas, p.Replicas)
	}
	return replicas
}

// replicasFrom returns the ids of a broker and of the next two.
func replicasFrom(n *Node) []int32 { return []int32{n.ID, n.next().ID, n.next().next().ID} }

// spreadAssignment places three partitions with three replicas each on up to five brokers.
func (c *Cluster) spreadAssignment() [][]int32 {
	return [][]int32{replicasFrom(c.Brokers[0]), replicasFrom(c.Brokers[1]), replicasFrom(c.Brokers[2])}
}
