//go:build synctests

package sim

import (
	"testing"
	"time"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/must"
)

// emptyDiskScenario leaves the only copy of some topics on a dead voter. The two others would be a majority without
// them, if an empty disk could vote.
func emptyDiskScenario(t *testing.T, c *cluster.Cluster) {
	c.AwaitVoters(t)
	holder := c.ActiveController(t)
	wiped, behind := c.Others(holder)[0], c.Others(holder)[1]
	behind.Kill(t)
	topics := []string{"on-two-0", "on-two-1", "on-two-2"}
	for _, topic := range topics {
		c.CreateTopic(t, topic, nil, c.FirstBrokers())
	}
	holder.Kill(t)
	wiped.Kill(t)
	wiped.Wipe(t)
	for _, n := range []*cluster.Node{wiped, behind} {
		n.Launch(t)
		n.AwaitListening(t, n.ControllerAddr)
	}
	wantNoActiveController(t, c)
	if wiped.Exists(wiped.MetadataFile("quorum-state")) {
		t.Fatalf("%v has its vote before it has heard all voters", wiped)
	}
	c.EndFaults(t)
	for _, topic := range topics {
		c.Partitions(t, topic)
	}
	c.WaitInSync(t, topics[0])
	scenario.NeedVoteOf(t, c, wiped, "after-empty-disk")
}

// oldCopyScenario restores a voter's metadata directory from a backup, while the leader counts on records that it
// lacks.
func oldCopyScenario(t *testing.T, c *cluster.Cluster) {
	const topic = "after-the-copy"
	n := c.Others(c.ActiveController(t))[0]
	n.Stop(t)
	restore := n.BackUp(t, n.MetadataFile(""))
	n.Start(t)
	c.CreateTopic(t, topic, nil, c.FirstBrokers())
	c.FillTopic(t, topic, 10)
	c.WaitInSync(t, topic)
	c.AwaitVoters(t)

	n.Stop(t)
	restore()
	startWithLogOf(t, n, topic, topic)
	c.CheckTopic(t, topic, 10)
	scenario.NeedVoteOf(t, c, n, "after-old-copy")
}

// farBehindScenario starts a voter that needs many messages to reach the leader's high watermark: first with its own
// log, and then with none. It may act on no image before that.
func farBehindScenario(t *testing.T, c *cluster.Cluster) {
	const before, after = "before-the-ballast", "after-the-ballast"
	n := c.Others(c.ActiveController(t))[0]
	c.CreateTopic(t, before, nil, c.FirstBrokers())
	c.FillTopic(t, before, 10)
	c.WaitInSync(t, before)
	n.Stop(t)
	c.GrowMetadataLog(t, before, 6<<20)
	c.CreateTopic(t, after, nil, c.FirstBrokers())
	startWithLogOf(t, n, before, after)

	c.FillTopic(t, after, 10)
	c.WaitInSync(t, after)
	c.AwaitVoters(t)
	n.Stop(t)
	must.Succeed(t, n.FS.RemoveAll(n.MetadataFile("")))
	startWithLogOf(t, n, after, after)
	c.CheckTopic(t, before, 10)
	c.CheckTopic(t, after, 10)
	scenario.NeedVoteOf(t, c, n, "after-far-behind")
}

// startWithLogOf starts a node that must keep its log of one topic, and know the newest topic in its first response.
func startWithLogOf(t *testing.T, n *cluster.Node, kept, newest string) {
	t.Helper()
	path := n.SegmentFiles(kept, 0)[0]
	segment, err := n.FS.Open(path)
	must.Succeed(t, err)
	defer segment.Close()

	n.Launch(t)
	first := n.FirstMetadata(t.Context(), newest)
	n.AwaitReady(t)
	if topic := (<-first).Topics[0]; topic.ErrorCode != 0 {
		t.Errorf("%v first answered with an old image: %+v", n, topic)
	}
	// A change through the name shows in the open file only if the node has not replaced it.
	mark := time.Now().Add(time.Second)
	if err := n.FS.Chtimes(path, mark); err != nil || !must.Value(segment.Stat()).ModTime().Equal(mark) {
		t.Errorf("%v has given up its log of %s (%v)", n, kept, err)
	}
}
