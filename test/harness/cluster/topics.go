//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fillTopic writes a number of records to each partition.
func (c *Cluster) fillTopic(t testing.TB, topic string, counts ...int) {
	t.Helper()
	client := c.Client(t) // an older client would know the id of an earlier topic of this name
	defer client.Close()
	var records []*kgo.Record
	for partition, count := range counts {
		for range count {
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(partition), Value: []byte(topic)})
		}
	}
	must(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

// checkTopic checks that the preferred leader of each partition offers all records, and that every replica has them.
func (c *Cluster) checkTopic(t testing.TB, topic string, counts ...int) {
	t.Helper()
	partitions := c.WaitInSync(t, topic)
	c.ElectPreferred(t, topic)
	client := c.Client(t)
	defer client.Close()
	var starts kadm.ListedOffsets
	retry(t, "the start offsets of "+topic, func(ctx context.Context) (err error) {
		starts, err = kadm.NewClient(client).ListStartOffsets(ctx, topic)
		return errors.Join(err, starts.Error())
	})
	replicas, err := c.storedReplicas(topic, partitions)
	must(t, err)
	for partition, count := range counts {
		if start, listed := starts.Lookup(topic, int32(partition)); !listed || start.Offset != 0 {
			t.Fatalf("%s-%d starts at %d, want 0", topic, partition, start.Offset)
		}
		for _, l := range replicas[partition] {
			if len(l.records) != count {
				t.Fatalf("broker %d has %d records of %s-%d, want %d", l.node, len(l.records), topic, partition, count)
			}
		}
	}
}

// deleteRecords raises the start offset of all partitions.
func (c *Cluster) deleteRecords(t testing.TB, topic string, before int64) {
	t.Helper()
	client := c.Client(t)
	defer client.Close()
	var offsets kadm.Offsets
	for _, p := range c.WaitInSync(t, topic) {
		offsets.AddOffset(topic, p.Partition, before, -1)
	}
	retry(t, "the deletion of records of "+topic, func(ctx context.Context) error {
		answers, err := kadm.NewClient(client).DeleteRecords(ctx, offsets)
		return errors.Join(err, answers.Error())
	})
}

// deleteTopic waits until no live broker shows the topic.
func (c *Cluster) deleteTopic(t testing.TB, topic string) {
	t.Helper()
	retry(t, "the deletion of "+topic, func(ctx context.Context) error {
		req := kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, TopicNames: []string{topic},
			Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}}
		if _, err := req.RequestWith(ctx, c); err != nil {
			return err
		}
		for _, n := range c.live() {
			if m, err := n.Metadata(ctx, topic); err != nil {
				return err
			} else if m.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
				return fmt.Errorf("%v still shows it", n)
			}
		}
		return nil
	})
}

// moveReplicas gives each partition its list of replicas, and waits for the end of the reassignment.
func (c *Cluster) moveReplicas(t testing.TB, topic string, replicas ...[]int32) {
	t.Helper()
	plan := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}
	for i, ids := range replicas {
		plan.Partitions = append(plan.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(i), Replicas: ids})
	}
	retry(t, "the reassignment of "+topic, func(ctx context.Context) error {
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.Topics = append(req.Topics, plan)
		_, err := c.Request(ctx, req)
		if err == nil {
			_, err = c.check(ctx, topic, func(p Partition) bool { return slices.Equal(p.Replicas, replicas[p.Partition]) })
		}
		return err
	})
}

func (c *Cluster) transactionCoordinator(t testing.TB, id string) (n *Node) {
	t.Helper()
	retry(t, "the coordinator of "+id, func(ctx context.Context) error {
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
