//go:build synctests

package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

func TestDecidedLossNeedsNoCommand(t *testing.T) {
	all := scenarios{
		"log repair":           logRepairBesideStaleFollower,
		"unclean election":     uncleanElectionWithHole,
		"stale high watermark": copyAboveFollowersHighWatermark,
	}
	for seed := range uint64(4) {
		all[fmt.Sprint("torn transactions ", seed)] = tornTransactions(seed)
		all[fmt.Sprint("power loss ", seed)] = powerLossWithoutFsync(seed)
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, all)
}

func logRepairBesideStaleFollower(t *testing.T, c *cluster.Cluster) {
	c.CreateTopic(t, "t", nil, []int32{1, 2})
	fillBatches(t, c, 5)
	c.Broker(2).Stop(t)
	fillBatches(t, c, 95)
	n := c.Broker(1)
	zeroBatch(t, n, "t", 700)
	c.Broker(2).Start(t)
	time.Sleep(time.Minute)
	n.Stop(t)
	_, _, _, err := offlinetest.Repair(t, n.FS, n.Dir(), true)
	must.Succeed(t, err)
	n.Start(t)
	wantAfterLoss(t, c, 9900)
}

func uncleanElectionWithHole(t *testing.T, c *cluster.Cluster) {
	c.CreateTopic(t, "t", segmentPerBatch, []int32{1, 2})
	fillBatches(t, c, 1)
	c.Broker(2).Stop(t)
	fillBatches(t, c, 4)
	n := c.Broker(1)
	n.Stop(t)
	loseSegments(t, n, 2, 3)
	n.Start(t)
	cluster.Retry(t, "an unclean election", func(ctx context.Context) error {
		_, err := c.Request(ctx, &kmsg.ElectLeadersRequest{ElectionType: 1, TimeoutMillis: 10_000})
		if err == nil {
			_, err = c.CheckPartitions(ctx, "t", func(p cluster.Partition) bool { return p.Leader == n.ID })
		}
		return err
	})
	n.AwaitLog(t, "gave up records")
	c.Broker(2).Start(t)
	wantAfterLoss(t, c, 400)
}

// The follower's log ends inside the leader's damage, so it never gets a response with the high watermark.
func copyAboveFollowersHighWatermark(t *testing.T, c *cluster.Cluster) {
	c.CreateTopic(t, "t", nil, []int32{1, 2})
	fillBatches(t, c, 2)
	follower := c.Broker(2)
	follower.Stop(t)
	must.Succeed(t, vfs.ReplaceFile(follower.FS, filepath.Join(follower.Dir(), "replication-offset-checkpoint"),
		[]byte("0\n1\nt 0 100\n")))
	fillBatches(t, c, 3)
	n := c.Broker(1)
	n.Stop(t)
	zeroBatch(t, n, "t", 200)
	zeroBatch(t, n, "t", 100)
	_, _, _, err := offlinetest.Repair(t, n.FS, n.Dir(), true)
	must.Succeed(t, err)
	c.EndFaults(t)
	wantAfterLoss(t, c, 400)
}

// Each replica loses other sectors below its checkpointed high watermark.
func powerLossWithoutFsync(seed uint64) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		rng := rand.New(rand.NewPCG(seed, 1))
		c.CreateTopic(t, "t", map[string]string{"cleanup.policy": []string{"delete", "compact"}[seed%2],
			"min.compaction.lag.ms": "86400000", "min.insync.replicas": "2"}, []int32{1, 2, 3})
		client := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
		for i := range 40 {
			put(t, client, fmt.Sprint(i), fmt.Sprintf("%3000d", i))
		}
		for _, n := range c.Brokers {
			n.PowerOff(t, rng)
		}
		c.EndFaults(t)
		wantAfterLoss(t, c, len(c.Broker(c.WaitInSync(t, "t")[0].Leader).Table(t, "t")))
	}
}

// All replicas lose one sector and some later ones, and crash again before they have compared their logs.
func tornTransactions(seed uint64) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		rng := rand.New(rand.NewPCG(seed, 1))
		c.CreateTopic(t, "t", map[string]string{"cleanup.policy": []string{"delete", "compact"}[seed%2],
			"min.compaction.lag.ms": "86400000", "min.insync.replicas": "2"}, []int32{1, 2, 3})
		txn := c.Client(t, kgo.TransactionalID("x"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for i := range 30 {
			must.Succeed(t, txn.BeginTransaction())
			put(t, txn, fmt.Sprint(i), fmt.Sprintf("%1000t", i%2 == 1))
			must.Succeed(t, txn.EndTransaction(t.Context(), i%2 == 1))
		}
		time.Sleep(10 * time.Second)
		for _, n := range c.Brokers {
			n.Kill(t)
		}
		for _, n := range c.Brokers {
			path := n.SegmentFiles("t", 0)[0]
			content := must.Value(vfs.ReadFile(n.FS, path))
			for sector := range 55 {
				if sector == 20 || sector > 20 && rng.IntN(10) == 0 {
					clear(content[sector*512:][:512])
				}
			}
			must.Succeed(t, vfs.ReplaceFile(n.FS, path, content))
			n.Start(t)
			n.Kill(t)
		}
		c.EndFaults(t)
		table := c.Broker(c.WaitInSync(t, "t")[0].Leader).Table(t, "t")
		for key, value := range table {
			if strings.HasSuffix(value, "false") {
				t.Errorf("the aborted key %s is delivered", key)
			}
		}
		if keys := slices.Sorted(maps.Keys(table)); !slices.Equal(keys, []string{"1", "3", "5", "7"}) {
			t.Errorf("got the keys %v, want those that were committed before the torn sector", keys)
		}
		wantAfterLoss(t, c, len(table))
	}
}
