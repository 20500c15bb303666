package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/must"
)

// TestFullDisks gives each of three combined nodes a small file system. It fills one, and then all.
func TestFullDisks(t *testing.T) {
	t.Parallel()
	if !scenario.InMountNamespace(t) {
		return
	}
	c := cluster.New(t, cluster.Options{Combined: cluster.AllGo, Settings: longTimeouts})
	for _, n := range c.Nodes() {
		scenario.MountDisk(t, filepath.Dir(n.Dir()), 96<<20)
	}
	c.Format(t)
	c.Launch(t)
	c.Run("one", oneFullDiskScenario)
	c.Run("all", allFullDisksScenario)
	c.Finish(t)
}

func TestMovesOnSmallDisks(t *testing.T) {
	t.Parallel()
	scenario.MovesOnSmallDisks(t, cluster.Go)
}

// fillDisk takes every free byte of a node's file system, and returns the file that holds them.
func fillDisk(t *testing.T, n *cluster.Node) (filler string) {
	f, err := os.CreateTemp(filepath.Dir(n.Dir()), "filler")
	must.Succeed(t, err)
	defer f.Close()
	for page := make([]byte, os.Getpagesize()); err == nil; {
		_, err = f.Write(page)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return f.Name()
}

// oneFullDiskScenario fills the disk of the active controller, and writes more metadata than any reserve holds.
func oneFullDiskScenario(t *testing.T, c *cluster.Cluster) {
	w := c.StartWorkload(t, "one-full")
	w.ChangeMetadata()
	c.AwaitVoters(t)
	n := c.ActiveController(t)
	filler := fillDisk(t, n)
	c.GrowMetadataLog(t, w.Topic, 4<<20)
	w.AwaitProgress(t)
	must.Succeed(t, os.Remove(filler))
	w.Check(t)
	scenario.NeedVoteOf(t, c, n, "after-one-full")
}

// allFullDisksScenario deletes a topic when no node has room, while producers try to take what becomes free. The
// deletion also needs an election first, and so the voters' quorum-state.
func allFullDisksScenario(t *testing.T, c *cluster.Cluster) {
	const ballast = "ballast"
	c.CreateTopic(t, ballast, map[string]string{"min.insync.replicas": "3"}, c.FirstBrokers())
	client := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 32 {
		must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: ballast, Value: make([]byte, 1<<19)}).FirstErr())
	}
	client.Close()
	w := c.StartWorkload(t, "all-full")
	c.AwaitVoters(t)
	for _, n := range c.Nodes() {
		fillDisk(t, n)
	}
	c.ActiveController(t).Kill(t)
	c.EndFaults(t)
	c.DeleteTopic(t, ballast)
	w.ChangeMetadata()
	w.Check(t)
	for _, n := range c.Nodes() {
		if files := n.SegmentFiles(ballast, 0); len(files) > 0 {
			t.Errorf("%v still has %q", n, files)
		}
	}
}
