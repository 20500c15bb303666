//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metalog"
	"tidemark/internal/storage/layout"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// refusesVoterID starts a broker with the id of a controller that its settings do not name.
func refusesVoterID(t *testing.T, c *Cluster) {
	voter, n := c.Controllers[0], c.AddBroker(Go)
	delete(n.Settings, "controller.quorum.voters")
	n.Settings["controller.quorum.bootstrap.servers"], n.Settings["node.id"] = voter.VoterAddr, fmt.Sprint(voter.ID)
	n.Format(t)
	n.Launch(t)
	select {
	case <-n.Ended():
	case <-time.After(proc.Patience):
	}
	if n.Running() || !strings.Contains(n.Log(), "voters [") || !strings.Contains(n.Log(), "kafka-metadata-quorum") {
		t.Errorf("the broker did not refuse the id:\n%s", n.Log())
	}
}

// kafkaTakesARefetchedLog damages the metadata of a broker, lets it fetch a snapshot, and starts Kafka on the result.
func kafkaTakesARefetchedLog(t *testing.T, c *Cluster, n *Node) {
	files := func(pattern string) []string {
		names, err := filepath.Glob(filepath.Join(n.Dir, layout.MetadataFolder, pattern))
		must(t, err)
		return names
	}
	leave := func() { // without waiting for the end of the session
		n.Stop(t)
		_, err := c.Request(t.Context(), &kmsg.UnregisterBrokerRequest{BrokerID: n.ID})
		must(t, err)
	}
	leave()
	must(t, os.WriteFile(filepath.Join(n.Dir, layout.MetadataFolder, layout.MetadataSnapshotName(1<<40, 1)), nil, 0o600))
	n.Start(t)
	if len(files("cut-*")) == 0 || !strings.Contains(n.Log(), "metadata snapshot fetched") {
		t.Fatalf("the broker did not replace its metadata:\n%s", n.Log())
	}
	leave()
	n.Kind = Java
	n.Start(t)
}

// ignoresUncommittedMetadata lets a controller without a majority write a topic, which its successor then drops. It
// needs three controllers. On a busy machine, the controller can resign too early, so the test may take several rounds.
func ignoresUncommittedMetadata(t *testing.T, c *Cluster) {
	n := c.Brokers[len(c.Brokers)-1]
	for round := range 50 {
		ghost, after := fmt.Sprint("ghost", round), fmt.Sprint("after-ghost", round)
		leader := c.ActiveController(t)
		others := func(do func(*Node, testing.TB)) {
			for _, voter := range c.Controllers {
				if voter != leader {
					do(voter, t)
				}
			}
		}
		others((*Node).Freeze)
		// The first topic answers the fetches that the frozen voters have left waiting.
		written := c.writeUncommitted(leader, n, "before-"+ghost) && c.writeUncommitted(leader, n, ghost)
		if written {
			wantNoTopic(t, n, ghost)
			leader.Kill(t)
		}
		others((*Node).Thaw)
		c.CreateTopic(t, after, nil, []int32{n.ID})
		if !written {
			continue
		}
		leader.Start(t)
		if storesTopic(c.ActiveController(t), ghost) {
			continue
		}
		if wantNoTopic(t, n, ghost); storesTopic(n, ghost) {
			t.Errorf("%v keeps %s in its metadata log", n, ghost)
		}
		return
	}
	t.Fatal("no round produced a record that was never committed")
}

// writeUncommitted asks a controller for a topic on broker n, and reports whether the record reaches n's log. It
// avoids the broker of a combined node, which forwards one request at a time and may be waiting for a commit.
func (c *Cluster) writeUncommitted(leader, n *Node, topic string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	conn := c.security.dialer().To(leader.ControllerAddr, proc.Patience)
	defer conn.Close()
	go func() {
		defer cancel()
		_, _ = conn.Request(ctx, &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{n.ID}}}}}})
	}()
	for ctx.Err() == nil && !storesTopic(n, topic) {
		time.Sleep(20 * time.Millisecond)
	}
	return storesTopic(n, topic)
}

// storesTopic reports whether a node's metadata log has a topic, committed or not.
func storesTopic(n *Node, topic string) bool {
	image, _ := metalog.ReadImage(vfs.OS(), n.Dir) // the node may be writing; the image ends before that point
	return image != nil && image.Topic(topic) != nil
}

func wantNoTopic(t *testing.T, n *Node, topic string) {
	t.Helper()
	m, err := n.Metadata(t.Context(), topic)
	must(t, err)
	if _, err := os.Stat(filepath.Join(n.Dir, topic+"-0")); m.Topics[0].ErrorCode == 0 || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%v acted on the uncommitted topic %s", n, topic)
	}
}
