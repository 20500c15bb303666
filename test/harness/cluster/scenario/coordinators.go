package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
)

// CoordinatorFailover kills each broker in turn, so that every group and every transaction changes its coordinator.
func CoordinatorFailover(t *testing.T, c *cluster.Cluster) {
	w := c.StartWorkload(t, "coordinators")
	w.UseCoordinators(t)
	topics := append(cluster.CoordinatorTopics, w.Topic)
	for _, n := range c.Brokers {
		for _, topic := range topics {
			c.WaitInSync(t, topic)
		}
		n.Kill(t)
		available := true
		for _, topic := range topics {
			available = available && c.CanFailOver(t, topic, n)
		}
		if available {
			w.AwaitProgress(t)
		}
		n.Start(t)
	}
	cluster.CheckPlantedFaults(t, w.Check(t))
}

// commitAnywhere commits an offset and returns the group's coordinator.
func commitAnywhere(t *testing.T, w *cluster.Workload, group string, offset int64) *cluster.Node {
	return w.Cluster.AtAnyBroker(t, "a commit", func(ctx context.Context, conn *peer.Conn) error {
		if _, err := conn.Request(ctx, &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}}); err != nil {
			return err // this request creates the offsets topic
		}
		return w.CommitOffset(ctx, conn, group, offset)
	})
}

// UnreplicatedOffsets checks that a coordinator does not show an offset that only it has.
func UnreplicatedOffsets(t *testing.T, c *cluster.Cluster) {
	const group = "offsets"
	w := c.StartWorkload(t, "offsets")
	first := commitAnywhere(t, w, group, 1)
	c.WaitInSync(t, cluster.CoordinatorTopics[0])
	c.Isolate(first)
	if err := w.CommitOffset(t.Context(), first.Conn, group, 2); err == nil {
		t.Fatal("an isolated coordinator acknowledged a commit")
	}
	if offset, err := w.FetchOffset(t.Context(), first.Conn, group); err == nil && offset != 1 {
		t.Fatalf("an isolated coordinator shows the offset %d, but only 1 is replicated", offset)
	}
	first.Kill(t)
	c.EndFaults(t)
	c.AtAnyBroker(t, "the next coordinator", func(ctx context.Context, conn *peer.Conn) error {
		offset, err := w.FetchOffset(ctx, conn, group)
		if err == nil && offset < 1 {
			t.Fatalf("the offset went back from 1 to %d", offset)
		}
		return err
	})
	w.Check(t)
}

// ConsumerLag checks that a coordinator shows the lag in every topic, although each has its only replica on
// a different broker.
func ConsumerLag(t *testing.T, c *cluster.Cluster) {
	for _, n := range c.Brokers {
		w := c.NewWorkload(t, fmt.Sprint("lag-", n.ID))
		c.CreateTopic(t, w.Topic, nil, []int32{n.ID})
		commitAnywhere(t, w, "lag", 0)
	}
	cluster.Retry(t, "the coordinator's metrics", func(ctx context.Context) error {
		for _, n := range c.Brokers {
			_, page, err := n.Get(ctx, "/metrics")
			must.Succeed(t, err)
			lacks := func(owner *cluster.Node) bool {
				return !strings.Contains(page, fmt.Sprintf(`lag_records{group="lag",topic="lag-%d"} 0`, owner.ID))
			}
			if !slices.ContainsFunc(c.Brokers, lacks) {
				return nil
			}
		}
		return fmt.Errorf("none of %v shows the lag in all topics", c.Brokers)
	})
}

// WritesOutsideTransaction writes to partitions that are not in the producer's transaction. The leader asks the
// coordinator, and each program plays both parts. The producer must get an error that its version knows.
func WritesOutsideTransaction(t *testing.T, c *cluster.Cluster) {
	w := c.NewWorkload(t, "stray")
	c.CreateTopic(t, w.Topic, nil, []int32{1}, []int32{2})
	c.PlaceTransactions(t, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
	for i := range 3 { // the ids hash to different partitions
		id := fmt.Sprint("stray-", i)
		batch := ledger.Batch{Transactional: true, Records: []ledger.Record{{}}}
		c.AtAnyBroker(t, "a producer id", func(ctx context.Context, conn *peer.Conn) error {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = &id, 60_000
			resp, err := req.RequestWith(ctx, conn)
			if err != nil {
				return err
			}
			batch.ProducerID, batch.Epoch = resp.ProducerID, resp.ProducerEpoch
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		for partition := range int32(2) {
			cluster.Retry(t, "the refusal of "+id, func(context.Context) error {
				_, err := w.Send(t.Context(), c.Broker(partition+1).Conn, partition, 1, batch, id)
				switch {
				case errors.Is(err, kerr.InvalidTxnState):
					return nil
				case !kerr.IsRetriable(err):
					t.Fatalf("broker %d answers %v, and %v coordinates", partition+1, err, c.TransactionCoordinator(t, id))
				}
				return err
			})
		}
	}
}
