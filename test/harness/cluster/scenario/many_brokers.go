package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// TopicsAndRollingRestart creates topics that have a partition for each broker, and restarts one node after the other.
// No session may expire, and no broker may step aside. beforeStop may be nil.
func TopicsAndRollingRestart(t *testing.T, c *cluster.Cluster, topicCount int, beforeStop func(*cluster.Node)) {
	var topics []string
	for i := range topicCount {
		topics = append(topics, fmt.Sprint("spread-", i))
	}
	client := c.Client(t)
	created := must.Value(kadm.NewClient(client).CreateTopics(t.Context(), int32(len(c.Brokers)), 3, nil, topics...))
	must.Succeed(t, created.Error())
	client.Close()
	fill := func() { c.FillTopic(t, topics[0], slices.Repeat([]int{1}, len(c.Brokers))...) }
	fill()
	for _, n := range slices.Concat(c.Others(c.Brokers...), c.Brokers) {
		if beforeStop != nil {
			beforeStop(n)
		}
		n.RestartAs(t, n.Program)
		if slices.Contains(c.Brokers, n) {
			awaitAllInSync(t, n, topics)
		} else {
			c.AwaitVoters(t)
		}
	}
	fill()
	var fencings, stepAsides int
	for _, n := range c.Nodes() {
		fencings += strings.Count(n.History(), "fenced a broker")
		stepAsides += strings.Count(n.History(), "steps aside")
	}
	t.Logf("%d brokers, %d partitions: %d fencings, %d step-asides", len(c.Brokers), topicCount*len(c.Brokers), fencings,
		stepAsides)
	if fencings+stepAsides > 0 {
		t.Error("healthy brokers were taken out of service")
	}
}

// awaitAllInSync asks only one broker, because polling all of them would be most of the cluster's load.
func awaitAllInSync(t *testing.T, n *cluster.Node, topics []string) {
	cluster.Retry(t, "the replicas of "+n.String(), func(ctx context.Context) error {
		time.Sleep(100 * time.Millisecond)
		response, err := n.Metadata(ctx, topics...)
		if err != nil {
			return err
		}
		for _, topic := range response.Topics {
			lags := func(p cluster.Partition) bool { return !cluster.InSync(p) }
			if len(topic.Partitions) == 0 || slices.ContainsFunc(topic.Partitions, lags) {
				return fmt.Errorf("%s is not in sync", *topic.Topic)
			}
		}
		return nil
	})
}
