package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/test/harness/proc"
)

// Quorum is the state of the quorum, as the active controller reports it.
type Quorum = kmsg.DescribeQuorumResponseTopicPartition

// ActiveController returns the leader of the quorum.
func (c *Cluster) ActiveController(t testing.TB) *Node {
	t.Helper()
	leader, _ := c.Quorum(t)
	return leader
}

// Quorum waits for an active controller that knows its high watermark, and returns it with its report.
func (c *Cluster) Quorum(t testing.TB) (leader *Node, q Quorum) {
	t.Helper()
	Retry(t, "an active controller", func(ctx context.Context) (err error) {
		if leader, q, err = c.FindActive(ctx); err == nil && q.HighWatermark < 0 {
			return fmt.Errorf("%v has not committed a record yet", leader)
		}
		return err
	})
	return leader, q
}

// FindActive asks each responsive controller once whether it is the active one.
func (c *Cluster) FindActive(ctx context.Context) (*Node, Quorum, error) {
	rejections := errors.New("no controller leads")
	for _, n := range c.Controllers {
		if !n.responsive() {
			continue
		}
		q, err := n.DescribeQuorum(ctx)
		if err == nil {
			return n, q, nil
		}
		rejections = errors.Join(rejections, fmt.Errorf("%v: %w", n, err))
	}
	return nil, Quorum{}, rejections
}

// DescribeQuorum asks the node's own controller, so it succeeds only if that is the active one.
func (n *Node) DescribeQuorum(ctx context.Context) (Quorum, error) {
	return describeQuorum(ctx, n.ControllerConn)
}

// DescribeQuorum asks the active controller through the last live broker.
func (c *Cluster) DescribeQuorum(ctx context.Context) (Quorum, error) { return describeQuorum(ctx, c) }

func describeQuorum(ctx context.Context, controller kmsg.Requestor) (Quorum, error) {
	req := kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: kafka.MetadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}}
	resp, err := req.RequestWith(ctx, controller)
	if err != nil {
		return Quorum{}, err
	}
	if len(resp.Topics) != 1 {
		return Quorum{}, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("the response is empty"))
	}
	q := resp.Topics[0].Partitions[0]
	return q, kerr.ErrorForCode(q.ErrorCode)
}

// AwaitVoters waits until every running controller has the records that are committed now, and may vote.
func (c *Cluster) AwaitVoters(t testing.TB) {
	t.Helper()
	c.recordMetadata(t)
	for _, n := range c.Controllers {
		if n.responsive() {
			Retry(t, "the vote of "+n.String(), func(context.Context) error {
				_, err := n.FS.Stat(n.MetadataFile("quorum-state"))
				return err
			})
		}
	}
}

// leadership says that a controller was the active one in an epoch.
type leadership struct{ epoch, controller int32 }

// watchControllers polls each controller to record when it is active.
func (w *Workload) watchControllers() {
	for _, n := range w.Cluster.Controllers {
		conn, id := w.Cluster.Dial(n.ControllerAddr, 2*time.Second), n.ID
		w.repeat(fmt.Sprint("watcher-", id), 200*time.Millisecond, func() error {
			if q, err := describeQuorum(w.ctx, conn); err == nil {
				w.locked(func() { w.leaderships[leadership{q.LeaderEpoch, id}] = true })
			}
			return nil
		}, conn.Close)
	}
}

// WriteUncommitted asks a controller for a topic on broker n, and reports whether the record reaches n's log. It
// avoids the broker of a combined node, which forwards one request at a time and may be waiting for a commit.
func (c *Cluster) WriteUncommitted(leader, n *Node, topic string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	conn := c.Dial(leader.ControllerAddr, proc.Timeout)
	defer conn.Close()
	go func() {
		defer cancel()
		_, _ = conn.Request(ctx, &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{n.ID}}}}}})
	}()
	for ctx.Err() == nil && !n.StoresTopic(topic) {
		time.Sleep(20 * time.Millisecond)
	}
	return n.StoresTopic(topic)
}
