//go:build synctests

package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

var segmentPerBatch = map[string]string{"segment.ms": "100"}

func TestLongestLogLeadsAndFillsItsHoles(t *testing.T) {
	remove := func(from, to int) func(*testing.T, *cluster.Node) {
		return func(t *testing.T, n *cluster.Node) {
			n.Stop(t)
			loseSegments(t, n, from, to)
		}
	}
	killAndZero := func(t *testing.T, n *cluster.Node) {
		n.Kill(t)
		zeroSecondSector(t, n)
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, scenarios{
		"hole against a stale log": againstStaleLog(segmentPerBatch, remove(1, 2)),
		"first segments":           againstStaleLog(segmentPerBatch, remove(0, 2)),
		"up to the stale end":      againstStaleLog(segmentPerBatch, remove(3, 5)),
		"hole after an unreadable sector": againstStaleLog(segmentPerBatch, func(t *testing.T, n *cluster.Node) {
			remove(1, 2)(t, n)
			n.FailReads(t, n.SegmentFiles("t", 0)[0], 100, 1)
		}),
		"zeroed sector and kill": againstStaleLog(map[string]string{"flush.messages": "1"}, killAndZero),
		// Without a sync, the sector is a torn write. The log is truncated there, so the stale one is longer.
		"torn write": func(t *testing.T, c *cluster.Cluster) {
			loseBesideStaleLog(t, c, nil, killAndZero)
			wantRecordsOnBoth(t, c, 500)
		},
		"zeroed sector and power loss": againstStaleLog(map[string]string{"flush.messages": "1"},
			func(t *testing.T, n *cluster.Node) {
				n.PowerOff(t, rand.New(rand.NewPCG(1, 1)))
				zeroSecondSector(t, n)
			}),
		"log repair": againstStaleLog(nil, func(t *testing.T, n *cluster.Node) {
			n.Stop(t)
			zeroSecondSector(t, n)
			_, _, _, err := offlinetest.Repair(t, n.FS, n.Dir(), true)
			must.Succeed(t, err)
		}),
		"hole and corruption":      holeInFollowerAndCorruptLeader,
		"two holes":                holeInEachReplica("delete"),
		"two holes when compacted": holeInEachReplica("compact"),
		"aborted transaction":      holeWithAbortedRecords,
		"compacted since":          holeCompactedAfterFollowerLeft,
		"good copy is away":        holeWaitsForGoodCopy,
		"deleted elsewhere":        holeBelowEveryOtherStart,
	})
}

func loseSegments(t *testing.T, n *cluster.Node, from, to int) {
	must.Succeed(t, n.RemoveSegments(n.SegmentFiles("t", 0)[from:to]))
}

func zeroSecondSector(t *testing.T, n *cluster.Node) {
	path := n.SegmentFiles("t", 0)[0]
	content := must.Value(vfs.ReadFile(n.FS, path))
	clear(content[512:1024])
	must.Succeed(t, vfs.ReplaceFile(n.FS, path, content))
}

// onEachLeader makes the brokers 1 and 2 lead topic "t" in turn.
func onEachLeader(t *testing.T, c *cluster.Cluster, check func(*cluster.Node)) {
	for _, n := range c.Brokers[:2] {
		c.WaitInSync(t, "t")
		c.MakeLeader(t, "t", n)
		check(n)
	}
}

func wantRecordsOnBoth(t *testing.T, c *cluster.Cluster, count int) {
	onEachLeader(t, c, func(n *cluster.Node) { n.ReadThrough(t, "t", 0, 0, int64(count)) })
	c.CheckTopic(t, "t", count)
}

func wantTableOnBoth(t *testing.T, c *cluster.Cluster, want map[string]string) {
	onEachLeader(t, c, func(n *cluster.Node) {
		if got := n.Table(t, "t"); !maps.Equal(got, want) {
			t.Errorf("%v serves %v, want %v", n, got, want)
		}
		if markers := n.PartitionFiles("t", 0, "tidemark.missing.*"); len(markers) > 0 {
			t.Errorf("%v still has %v", n, markers)
		}
	})
}

// againstStaleLog expects the two replicas to complete each other.
func againstStaleLog(configs map[string]string, lose func(*testing.T, *cluster.Node)) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		loseBesideStaleLog(t, c, configs, lose)
		wantRecordsOnBoth(t, c, 1000)
	}
}

// loseBesideStaleLog lets broker 1 lose some of the first 500 of its 1,000 records. Broker 2 has only those 500.
func loseBesideStaleLog(t *testing.T, c *cluster.Cluster, configs map[string]string,
	lose func(*testing.T, *cluster.Node),
) {
	c.CreateTopic(t, "t", configs, []int32{1, 2})
	fillBatches(t, c, 5)
	c.Broker(2).Stop(t)
	fillBatches(t, c, 5)
	time.Sleep(10 * time.Second) // for the checkpoint of the high watermark
	lose(t, c.Broker(1))
	c.EndFaults(t)
}

// fillKeys creates topic "t" with one segment for each of eight keys.
func fillKeys(t *testing.T, c *cluster.Cluster, policy string) map[string]string {
	c.CreateTopic(t, "t", map[string]string{"cleanup.policy": policy, "segment.ms": "100",
		"min.compaction.lag.ms": "86400000"}, []int32{1, 2})
	client := c.Client(t)
	for i := range 8 {
		put(t, client, fmt.Sprint(i), "value")
	}
	return c.Broker(1).Table(t, "t")
}

func holeInFollowerAndCorruptLeader(t *testing.T, c *cluster.Cluster) {
	want, n := fillKeys(t, c, "compact"), c.Broker(2)
	n.Stop(t)
	loseSegments(t, n, 1, 2)
	flipIn(t, c.Broker(1), c.Broker(1).SegmentFiles("t", 0)[5], "value", 0)
	n.Start(t)
	wantTableOnBoth(t, c, want)
}

func holeInEachReplica(policy string) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		want := fillKeys(t, c, policy)
		for i, n := range c.Brokers[:2] {
			n.Stop(t)
			loseSegments(t, n, 3*i, 3*i+2)
		}
		c.EndFaults(t)
		wantTableOnBoth(t, c, want)
	}
}

// Each replica loses a part of a transaction, and everything that was derived from it.
func holeWithAbortedRecords(t *testing.T, c *cluster.Cluster) {
	c.CreateTopic(t, "t", segmentPerBatch, []int32{1, 2})
	txn := c.Client(t, kgo.TransactionalID("x"))
	for i, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryAbort, kgo.TryCommit} {
		must.Succeed(t, txn.BeginTransaction())
		put(t, txn, fmt.Sprint(i), "value")
		must.Succeed(t, txn.EndTransaction(t.Context(), outcome))
		time.Sleep(time.Second)
	}
	time.Sleep(10 * time.Second)
	for i, n := range c.Brokers[:2] {
		n.Kill(t)
		loseSegments(t, n, 2+2*i, 3+2*i)
		for _, pattern := range []string{"*.snapshot", "*.txnindex"} {
			for _, path := range n.PartitionFiles("t", 0, pattern) {
				must.Succeed(t, n.FS.Remove(path))
			}
		}
	}
	c.EndFaults(t)
	wantTableOnBoth(t, c, map[string]string{"0": "value", "3": "value"})
}

func holeCompactedAfterFollowerLeft(t *testing.T, c *cluster.Cluster) {
	c.CreateTopic(t, "t", map[string]string{"cleanup.policy": "compact", "segment.ms": "100",
		"min.cleanable.dirty.ratio": "0"}, []int32{1, 2})
	client, n := c.Client(t), c.Broker(1)
	for _, key := range []string{"a", "b", "a", "c"} {
		put(t, client, key, "old")
	}
	c.Broker(2).Stop(t)
	put(t, client, "b", "")
	time.Sleep(time.Minute) // for the cleaner
	want := n.Table(t, "t")
	n.Stop(t)
	loseSegments(t, n, 0, 1)
	c.EndFaults(t)
	wantTableOnBoth(t, c, want)
}

func holeWaitsForGoodCopy(t *testing.T, c *cluster.Cluster) {
	c.CreateTopic(t, "t", segmentPerBatch, []int32{1, 2})
	fillBatches(t, c, 3)
	n, other := c.Broker(1), c.Broker(2)
	flip := func() {
		other.Stop(t)
		other.FlipBit(t, other.SegmentFiles("t", 0)[0], 100, 0)
	}
	flip()
	fillBatches(t, c, 1)
	n.Stop(t)
	loseSegments(t, n, 0, 1)
	c.EndFaults(t)
	time.Sleep(time.Minute)
	must.Value(n.Reader("t", 0).Fetch(t.Context(), 100))
	n.AwaitLog(t, "cannot repair a corrupt log")
	if _, err := n.Reader("t", 0).Fetch(t.Context(), 0); err == nil {
		t.Error("a consumer can skip the hole")
	}
	flip()
	other.Start(t)
	wantRecordsOnBoth(t, c, 400)
}

// The files are not verified, because they keep the gap.
func TestAcceptLostLogsGivesUpHoles(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo}, holeIsAcceptedAtStartup)
}

func holeIsAcceptedAtStartup(t *testing.T, c *cluster.Cluster) {
	want := fillKeys(t, c, "delete")
	for _, n := range c.Brokers[:2] {
		n.Stop(t)
	}
	loseSegments(t, c.Broker(2), 1, 2)
	c.Broker(1).Wipe(t)
	c.Broker(1).Start(t)
	c.Broker(2).Start(t, "--accept-lost-logs")
	delete(want, "1")
	wantTableOnBoth(t, c, want)
}

// Stale leader epochs make deleted records look lost.
func holeBelowEveryOtherStart(t *testing.T, c *cluster.Cluster) {
	c.CreateTopic(t, "t", segmentPerBatch, []int32{1, 2})
	fillBatches(t, c, 3)
	n := c.Broker(1)
	path := n.PartitionFiles("t", 0, checkpoint.LeaderEpochFile)[0]
	epochs := must.Value(vfs.ReadFile(n.FS, path))
	c.DeleteRecords(t, "t", 100)
	time.Sleep(7 * time.Minute) // until the files are removed
	c.Broker(2).Stop(t)
	fillBatches(t, c, 1)
	n.Stop(t)
	must.Succeed(t, vfs.ReplaceFile(n.FS, path, epochs))
	c.EndFaults(t)
	time.Sleep(10 * time.Second)
	if start := offsetOf(t, c, replica.Earliest); start != 100 {
		t.Errorf("the log starts at %d, want 100", start)
	}
	onEachLeader(t, c, func(n *cluster.Node) { n.ReadThrough(t, "t", 0, 100, 400) })
}
