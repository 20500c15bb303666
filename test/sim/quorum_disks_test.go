//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
)

// emptyDiskScenario leaves the only copy of some topics on a dead voter. The two others would be a majority without
// them, if an empty disk could vote.
func emptyDiskScenario(t *testing.T, c *Cluster) {
	c.AwaitVoters(t)
	holder := c.ActiveController(t)
	wiped, behind := c.Others(holder)[0], c.Others(holder)[1]
	behind.Kill(t)
	topics := []string{"on-two-0", "on-two-1", "on-two-2"}
	for _, topic := range topics {
		c.CreateTopic(t, topic, nil, c.firstBrokers())
	}
	holder.Kill(t)
	wiped.Kill(t)
	wiped.Wipe(t)
	for _, n := range []*Node{wiped, behind} {
		n.Launch(t)
		n.WaitListening(t, n.ControllerAddr)
	}
	c.wantNoActiveController(t)
	if _, err := os.Stat(wiped.metadataFile("quorum-state")); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("%v has its vote before it has heard all voters (%v)", wiped, err)
	}
	c.restore(t)
	for _, topic := range topics {
		c.WaitFor(t, topic, "partitions", func(Partition) bool { return true })
	}
	// If the wiped node answers the new leader late, it is fenced last, and its partitions then wait for the operator.
	c.electUnclean(t, topics[0])
	c.needVoteOf(t, wiped, "after-empty-disk")
}

// needVoteOf kills another voter, the active controller if possible, so that only this one's vote makes a majority.
func (c *Cluster) needVoteOf(t *testing.T, n *Node, topic string) {
	t.Helper()
	c.AwaitVoters(t)
	victim := c.ActiveController(t)
	if victim == n {
		victim = c.Others(n)[0]
	}
	victim.Kill(t)
	c.CreateTopic(t, topic, nil, c.firstBrokers())
	c.restore(t)
	c.JudgeQuorum(t)
}

// oldCopyScenario restores a voter's metadata folder from a backup, while the leader counts on records that it lacks.
func oldCopyScenario(t *testing.T, c *Cluster) {
	const topic = "after-the-copy"
	n, backup := c.Others(c.ActiveController(t))[0], t.TempDir()
	folder := n.metadataFile("")
	n.stopCleanly(t)
	must(t, os.CopyFS(backup, os.DirFS(folder)))
	n.Start(t)
	c.CreateTopic(t, topic, nil, c.firstBrokers())
	c.fillTopic(t, topic, 10)
	c.WaitInSync(t, topic)
	c.AwaitVoters(t)

	n.stopCleanly(t)
	must(t, os.RemoveAll(folder))
	must(t, os.CopyFS(folder, os.DirFS(backup)))
	n.startWithLogOf(t, topic, topic)
	c.checkTopic(t, topic, 10)
	c.needVoteOf(t, n, "after-old-copy")
}

// farBehindScenario starts a voter that needs many messages to reach the leader's high watermark: first with its own
// log, and then with none. It may act on no image before that.
func farBehindScenario(t *testing.T, c *Cluster) {
	const before, after = "before-the-ballast", "after-the-ballast"
	n := c.Others(c.ActiveController(t))[0]
	c.CreateTopic(t, before, nil, c.firstBrokers())
	c.fillTopic(t, before, 10)
	c.WaitInSync(t, before)
	n.stopCleanly(t)
	c.growMetadataLog(t, before, 6<<20)
	c.CreateTopic(t, after, nil, c.firstBrokers())
	n.startWithLogOf(t, before, after)

	c.fillTopic(t, after, 10)
	c.WaitInSync(t, after)
	c.AwaitVoters(t)
	n.stopCleanly(t)
	must(t, os.RemoveAll(n.metadataFile("")))
	n.startWithLogOf(t, after, after)
	c.checkTopic(t, before, 10)
	c.checkTopic(t, after, 10)
	c.needVoteOf(t, n, "after-far-behind")
}

// startWithLogOf starts a node that must keep its log of one topic, and know the newest topic in its first answer.
func (n *Node) startWithLogOf(t *testing.T, kept, newest string) {
	t.Helper()
	segment, err := os.Open(n.segmentFiles(kept, 0)[0]) // while it is open, no other file gets its inode
	must(t, err)
	defer segment.Close()
	original, err := segment.Stat()
	must(t, err)
	n.Launch(t)
	first := firstAnswer(t.Context(), n, newest)
	n.WaitReady(t)
	if topic := (<-first).Topics[0]; topic.ErrorCode != 0 {
		t.Errorf("%v first answered with an old image: %+v", n, topic)
	}
	if now, err := os.Stat(segment.Name()); err != nil || !os.SameFile(original, now) {
		t.Errorf("%v has given up its log of %s (%v)", n, kept, err)
	}
}

// growMetadataLog changes a long config of a topic again and again.
func (c *Cluster) growMetadataLog(t *testing.T, topic string, bytes int) {
	for grown := 0; grown < bytes; {
		value := fmt.Sprintf("%032000d", 1<<40+grown) // a value has at most 32 767 bytes
		retry(t, "a long config", func(ctx context.Context) error {
			return requestConfig(ctx, c, topic, "flush.ms", value)
		})
		grown += len(value)
	}
}
