//go:build synctests

package sim

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/cluster"
)

const repairTopic, repairRecords = "repaired", 500

// fillForRepair writes five batches, and returns the size of one.
func fillForRepair(t *testing.T, c *cluster.Cluster) int64 {
	c.CreateTopic(t, repairTopic, nil, []int32{1, 2, 3})
	for range 5 {
		c.FillTopic(t, repairTopic, repairRecords/5)
	}
	time.Sleep(time.Minute) // reads do not verify recent appends
	return firstSegmentSize(t, c.Broker(1), repairTopic) / 5
}

func firstSegmentSize(t *testing.T, n *cluster.Node, topic string) int64 {
	info, err := n.FS.Stat(n.SegmentFiles(topic, 0)[0])
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

func wantRepaired(t *testing.T, c *cluster.Cluster, nodes ...*cluster.Node) {
	for _, n := range nodes {
		c.WaitInSync(t, repairTopic)
		c.MakeLeader(t, repairTopic, n)
		n.ReadThrough(t, repairTopic, 0, 0, repairRecords)
		n.AwaitPage(t, "/metrics", http.StatusOK, "tidemark_segments_repaired_total 1", "tidemark_partitions_unrepaired 0")
		if kept := n.PartitionFiles(repairTopic, 0, "cut-*"); len(kept) != 1 {
			t.Errorf("%v kept %v, want one file", n, kept)
		}
	}
	c.CheckTopic(t, repairTopic, repairRecords)
}

// corruptEachElsewhere corrupts another batch on each replica, after it has called stop for all of them.
func corruptEachElsewhere(stop func(*cluster.Node, testing.TB)) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		batch := fillForRepair(t, c)
		for i, n := range c.Brokers {
			stop(n, t)
			n.FlipBit(t, n.SegmentFiles(repairTopic, 0)[0], int64(i)*batch+batch/2, 3)
		}
		c.EndFaults(t)
		wantRepaired(t, c, c.Brokers...)
	}
}

func TestRepairFromReplicas(t *testing.T) {
	o := cluster.Options{Brokers: cluster.AllGo, Settings: map[string]string{"offsets.topic.num.partitions": "1",
		"tidemark.admin.listener": healthOptions.Settings["tidemark.admin.listener"]}}
	runEach(t, o, scenarios{
		"running":        corruptEachElsewhere(func(*cluster.Node, testing.TB) {}),
		"clean shutdown": corruptEachElsewhere((*cluster.Node).Stop),
		"crash":          corruptEachElsewhere((*cluster.Node).Kill),
		"unreadable sector": func(t *testing.T, c *cluster.Cluster) {
			batch, n := fillForRepair(t, c), c.Broker(1)
			n.FailReads(t, n.SegmentFiles(repairTopic, 0)[0], batch, 512)
			wantRepaired(t, c, n)
		},
		"moved log": func(t *testing.T, c *cluster.Cluster) {
			n := c.Broker(1)
			n.Stop(t)
			n.Settings["log.dirs"] += ",/second"
			n.Wipe(t)
			n.Start(t)
			batch := fillForRepair(t, c)
			c.MoveLog(t, repairTopic, n)
			time.Sleep(time.Minute)
			n.FlipBit(t, n.SegmentFiles(repairTopic, 0)[0], batch/2, 3)
			wantRepaired(t, c, n)
		},
		"replicas were added": func(t *testing.T, c *cluster.Cluster) {
			batch, n := fillForRepair(t, c), c.Broker(1)
			c.MoveReplicas(t, repairTopic, []int32{1})
			n.RestartAs(t, cluster.Go)
			c.MoveReplicas(t, repairTopic, []int32{1, 2, 3})
			time.Sleep(time.Minute)
			n.FlipBit(t, n.SegmentFiles(repairTopic, 0)[0], batch/2, 3)
			wantRepaired(t, c, n)
		},
		"intact copy is away": repairWaitsForIntactCopy,
		"committed offsets":   repairCommittedOffsets,
	})
}

func repairWaitsForIntactCopy(t *testing.T, c *cluster.Cluster) {
	batch, leader := fillForRepair(t, c), c.Broker(1)
	c.Broker(3).Stop(t)
	for _, n := range c.Brokers[:2] {
		n.FlipBit(t, n.SegmentFiles(repairTopic, 0)[0], batch/2, 3)
	}
	wantPageWithin(t, time.Minute, leader, "/why", http.StatusOK, "repairs it from another replica")
	leader.AwaitPage(t, "/metrics", http.StatusOK, "tidemark_partitions_unrepaired 1")
	wantPageWithin(t, time.Minute, leader, "/why", http.StatusOK, "no replica returned an intact copy of offset 0")
	time.Sleep(time.Minute)
	if n := strings.Count(leader.Log(), "cannot repair a corrupt log"); n != 1 {
		t.Errorf("the failure was logged %d times, want once", n)
	}
	c.Broker(3).Start(t)
	wantRepaired(t, c, c.Brokers[:2]...)
}

func repairCommittedOffsets(t *testing.T, c *cluster.Cluster) {
	const topic = "__consumer_offsets"
	c.CreateTopic(t, repairTopic, nil, []int32{1, 2, 3})
	admin := kadm.NewClient(c.Client(t))
	defer admin.Close()
	var offsets kadm.Offsets
	offsets.AddOffset(repairTopic, 0, 12345, -1)
	cluster.Retry(t, "a commit", func(ctx context.Context) error { return admin.CommitAllOffsets(ctx, "g", offsets) })
	time.Sleep(time.Minute)
	follower := c.Broker(c.WaitInSync(t, topic)[0].Leader%3 + 1)
	follower.FlipBit(t, follower.SegmentFiles(topic, 0)[0], firstSegmentSize(t, follower, topic)-20, 0)
	c.MakeLeader(t, topic, follower)
	follower.AwaitLog(t, "repaired a corrupt segment")
	cluster.Retry(t, "the committed offset", func(ctx context.Context) error {
		fetched, err := admin.FetchOffsets(ctx, "g")
		if got, _ := fetched.Lookup(repairTopic, 0); got.At != 12345 {
			return errors.Join(err, fmt.Errorf("it is %d", got.At))
		}
		return nil
	})
}
