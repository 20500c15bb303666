//go:build oracle

package cluster_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// forwardsAlike checks that Tidemark gives Java's response in each version of the forwarded requests. Java logs some of
// them as invalid, so no load can be checked afterwards.
func forwardsAlike(t *testing.T, m scenario.Membership) {
	m.CreateTopic(t, "a", nil, []int32{1, 2})
	for key, last := range wantSameVersions(t, m.Cluster) {
		if key == kmsg.UpdateFeatures {
			continue // its request would change a level
		}
		for version := protocol.KafkaRange(key.Int16()).Min; version <= last; version++ {
			wantSameAnswer(t, m.Existing.Conn, m.Joiner.Conn, key, version)
		}
	}
}

// wantSameVersions waits until the first two brokers offer the same newest version of each forwarded request, and
// returns those.
func wantSameVersions(t *testing.T, c *cluster.Cluster) (newest map[kmsg.Key]int16) {
	cluster.Retry(t, "equal versions", func(ctx context.Context) error {
		newest = newestForwarded(ctx, c.Broker(1))
		if got := newestForwarded(ctx, c.Broker(2)); len(got) == 0 || !maps.Equal(got, newest) {
			return fmt.Errorf("the first broker advertises %v, and the second %v", newest, got)
		}
		return nil
	})
	return newest
}

// newToolsScenario checks that newer tools work through Tidemark, whatever the controller's age.
func newToolsScenario(t *testing.T, c *cluster.Cluster) {
	wantSameVersions(t, c)
	ours := c.Broker(2)
	tools, target := oracle.Get(t, oracle.Version), append([]string{"--bootstrap-server", ours.Addr},
		c.ToolArgs(t)...)
	for _, command := range [][]string{{"kafka-features", "describe"}, {"kafka-metadata-quorum", "describe", "--status"},
		{"kafka-reassign-partitions", "--list"}} {
		args := slices.Concat(target, command[1:])
		tools.MustTool(t, command[0], args...)
		c.MustTidemark(t, command[0], args...)
	}
}

// newestForwarded returns the highest version of each forwarded request, or nil if the broker does not respond.
func newestForwarded(ctx context.Context, n *cluster.Node) map[kmsg.Key]int16 {
	resp, err := n.Conn.RequestPinned(ctx, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return nil
	}
	newest := map[kmsg.Key]int16{}
	for _, k := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		if repeatable[kmsg.Key(k.ApiKey)] != "" {
			newest[kmsg.Key(k.ApiKey)] = k.MaxVersion
		}
	}
	return newest
}

// whyScenario asks Tidemark about a healthy cluster. Both of its brokers must respond, and no Java node may be asked.
func whyScenario(t *testing.T, c *cluster.Cluster) {
	w, n := c.StartWorkload(t, "why"), c.Broker(2)
	cluster.Retry(t, "a response of why", func(context.Context) error {
		r := proc.Run(t, "", proc.Tidemark(t), "why", "--admin", n.AdminAddr, "--for", "1s", "--topic", w.Topic)
		return cluster.ContainsAll(r.Stdout+r.Stderr, "3 partitions with 3 replicas, of which 2 could be examined",
			"No problems found", "node 1, because it runs Kafka", "node 101, because it runs Kafka")
	})
	n.AwaitPage(t, "/?view=nodes", http.StatusOK, "runs Kafka", n.Dir(), c.Broker(3).Dir())
	search := "/?topic=" + w.Topic + "&header=absent"
	// Kafka leads partition 0, so the search has to read it from a follower.
	n.AwaitPage(t, search, http.StatusOK, "The search is not complete", "records of partition 0 may be missing")
	for _, partition := range []string{"1", "2"} {
		n.AwaitPage(t, search+"&partition="+partition, http.StatusOK, "The search is complete", "covered 1 partition")
	}
	w.Check(t)
}

// replacementScenario gives the last Java broker to Tidemark, then two brokers to Java, and then restores the mix.
// Partitions and coordinators thus pass between the programs in both directions.
func replacementScenario(t *testing.T, c *cluster.Cluster) {
	w := c.StartWorkload(t, "replacement")
	w.UseCoordinators(t)
	steps := []struct {
		broker int32
		kind   cluster.Program
	}{{1, cluster.Go}, {2, cluster.Java}, {1, cluster.Java}, {2, cluster.Go}}
	for _, step := range steps {
		handOver(t, c.Broker(step.broker), step.kind)
		for _, topic := range append(cluster.CoordinatorTopics, w.Topic) {
			c.WaitInSync(t, topic)
		}
		c.ElectPreferred(t, w.Topic)
		w.AwaitProgress(t)
	}
	w.Check(t)
}
