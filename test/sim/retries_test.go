//go:build synctests

package sim

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/rawclient"
)

func TestRetriedBatches(t *testing.T) {
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, scenarios{
		"idempotent":    retriesAfterRestarts(nil),
		"transactional": retriesAfterRestarts(new("id")),
		"compacted":     retriesOfCompactedBatches,
		"moved log":     retriesAfterMove,
	})
}

func TestRetriedBatchesInTieredStorage(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo, Tiered: true}, func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1",
			"segment.ms": "1000"}, []int32{1})
		batches := fiveBatches(t, c, nil)
		batches.wantOffsets(t, c, 0, 1, 2, 3, 4)
		fillBatches(t, c, 5)
		cluster.AwaitEviction(t, "t", 0, c.Broker(1))
		c.MoveReplicas(t, "t", []int32{2})
		batches[3:].wantOffsets(t, c, outOfOrder, 4)
	})
}

// batchesInFlight are the requests of one producer for topic "t". All records but the first have the same key.
type batchesInFlight []*kmsg.ProduceRequest

func fiveBatches(t *testing.T, c *cluster.Cluster, transactionalID *string) (requests batchesInFlight) {
	b := ledger.Batch{Transactional: transactionalID != nil,
		Records: []ledger.Record{{Timestamp: time.Now().UnixMilli(), Key: []byte("first"), Value: []byte("v")}}}
	var options []kgo.Opt
	if b.Transactional {
		options = append(options, kgo.TransactionalID(*transactionalID), kgo.TransactionTimeout(10*time.Minute))
	}
	client := c.Client(t, options...)
	cluster.Retry(t, "a producer id", func(ctx context.Context) (err error) {
		b.ProducerID, b.Epoch, err = client.ProducerID(ctx)
		return err
	})
	for b.Sequence = range 5 {
		requests = append(requests, &kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: 30_000,
			TransactionID: transactionalID, Topics: []kmsg.ProduceRequestTopic{{Topic: "t",
				Partitions: []kmsg.ProduceRequestTopicPartition{{Records: must.Value(b.Encode())}}}}})
		b.Records[0].Key = []byte("k")
	}
	return requests
}

func (requests batchesInFlight) send(t *testing.T, n *cluster.Node) *rawclient.Conn {
	conn := rawclient.New(must.Value(n.Network.DialContext(t.Context(), "tcp", n.Addr)))
	t.Cleanup(func() { _ = conn.Close() })
	for _, r := range requests {
		must.Succeed(t, conn.Send(r))
	}
	return conn
}

// Errors that wantOffsets accepts in place of an offset.
const (
	duplicateSequence = -1
	outOfOrder        = -2
)

// wantOffsets sends the batches to the leader.
func (requests batchesInFlight) wantOffsets(t *testing.T, c *cluster.Cluster, offsets ...int64) {
	t.Helper()
	offsetOf(t, c, -1) // waits until the leader serves the partition
	conn := requests.send(t, c.Broker(c.WaitInSync(t, "t")[0].Leader))
	for i, r := range requests {
		want := map[int64]error{duplicateSequence: kerr.DuplicateSequenceNumber,
			outOfOrder: kerr.OutOfOrderSequenceNumber}[offsets[i]]
		got := must.Value(conn.Receive(r)).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(got.ErrorCode); err != want || got.BaseOffset != max(offsets[i], -1) {
			t.Errorf("batch %d: offset %d, %v; want offset %d", i, got.BaseOffset, err, offsets[i])
		}
	}
}

func retriesAfterRestarts(transactionalID *string) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", nil, []int32{1, 2, 3})
		batches := fiveBatches(t, c, transactionalID)
		batches[:1].wantOffsets(t, c, 0)
		c.Block(c.Broker(3), c.Broker(1))
		batches.send(t, c.Broker(1))
		time.Sleep(500 * time.Millisecond)
		c.Broker(1).Kill(t)
		c.Heal()
		c.WaitFor(t, "t", "a new leader", func(p cluster.Partition) bool { return p.Leader == 2 })
		c.Broker(1).Start(t)
		if end := offsetOf(t, c, -1); end != 5 {
			t.Fatalf("%d batches were stored without a response, want all", end)
		}
		for _, n := range c.Brokers {
			n.Stop(t)
			n.Start(t)
			c.WaitInSync(t, "t")
		}
		batches.wantOffsets(t, c, 0, 1, 2, 3, 4)
	}
}

func retriesOfCompactedBatches(t *testing.T, c *cluster.Cluster) {
	c.CreateTopic(t, "t", map[string]string{"cleanup.policy": "compact", "segment.ms": "1000",
		"min.cleanable.dirty.ratio": "0.001"}, []int32{1})
	batches := fiveBatches(t, c, nil)
	batches.wantOffsets(t, c, 0, 1, 2, 3, 4)
	client := c.Client(t)
	for range 40 {
		put(t, client, "k", "later")
	}
	c.Broker(1).Stop(t)
	c.Broker(1).Start(t)
	batches.wantOffsets(t, c, 0, duplicateSequence, duplicateSequence, duplicateSequence, 4)
	c.MoveReplicas(t, "t", []int32{2}) // this replica never sees the compacted batches
	batches.wantOffsets(t, c, 0, duplicateSequence, duplicateSequence, duplicateSequence, 4)

	overtaken := fiveBatches(t, c, nil)
	overtaken[1:2].wantOffsets(t, c, 45)
	c.MoveReplicas(t, "t", []int32{3})
	overtaken[:2].wantOffsets(t, c, outOfOrder, 45) // the gaps in the log do not show that the first was stored
}

func retriesAfterMove(t *testing.T, c *cluster.Cluster) {
	n := c.Broker(1)
	n.Stop(t)
	n.Settings["log.dirs"] += ",/second"
	n.Wipe(t)
	n.Start(t)
	c.CreateTopic(t, "t", nil, []int32{1})
	batches := fiveBatches(t, c, nil)
	batches.wantOffsets(t, c, 0, 1, 2, 3, 4)
	c.MoveLog(t, "t", n)
	batches.wantOffsets(t, c, 0, 1, 2, 3, 4)
}
