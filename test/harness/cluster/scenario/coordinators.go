//go:build oracle

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/scraper"
)

// coordinatorsScenario kills each broker in turn, so that every group and every transaction changes its coordinator.
func coordinatorsScenario(t *testing.T, c *Cluster) {
	w := c.StartLoad(t, "coordinators")
	w.UseCoordinators(t)
	topics := append(coordinatorTopics, w.topic)
	for _, n := range c.Brokers {
		for _, topic := range topics {
			c.WaitInSync(t, topic)
		}
		n.Kill(t)
		available := true
		for _, topic := range topics {
			available = available && c.canFailOver(t, topic, n)
		}
		if available {
			w.Progress(t)
		}
		n.Start(t)
	}
	e := w.Judge(t)
	t.Run("the judge finds planted faults", func(t *testing.T) { plantFaults(t, e) })
}

// commitAnywhere commits an offset and returns the group's coordinator.
func (w *Load) commitAnywhere(t *testing.T, group string, offset int64) *Node {
	return w.cluster.atAnyBroker(t, "a commit", func(ctx context.Context, conn *peer.Conn) error {
		if _, err := conn.Request(ctx, &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}}); err != nil {
			return err // this request creates the offsets topic
		}
		return w.commitOffset(ctx, conn, group, offset)
	})
}

// offsetsScenario checks that a coordinator does not show an offset that only it has.
func offsetsScenario(t *testing.T, c *Cluster) {
	const group = "offsets"
	w := c.StartLoad(t, "offsets")
	first := w.commitAnywhere(t, group, 1)
	c.WaitInSync(t, coordinatorTopics[0])
	c.Isolate(first)
	if err := w.commitOffset(t.Context(), first.Conn, group, 2); err == nil {
		t.Fatal("an isolated coordinator acknowledged a commit")
	}
	if offset, err := w.fetchOffset(t.Context(), first.Conn, group); err == nil && offset != 1 {
		t.Fatalf("an isolated coordinator shows the offset %d, but only 1 is replicated", offset)
	}
	first.Kill(t)
	c.restore(t)
	c.atAnyBroker(t, "the next coordinator", func(ctx context.Context, conn *peer.Conn) error {
		offset, err := w.fetchOffset(ctx, conn, group)
		if err == nil && offset < 1 {
			t.Fatalf("the offset went back from 1 to %d", offset)
		}
		return err
	})
	w.Judge(t)
}

// lagScenario checks that a coordinator shows the lag in every topic, although each has its only replica on
// a different broker.
func lagScenario(t *testing.T, c *Cluster) {
	for _, n := range c.Brokers {
		w := &Load{cluster: c, topic: fmt.Sprint("lag-", n.ID)}
		c.CreateTopic(t, w.topic, nil, []int32{n.ID})
		w.commitAnywhere(t, "lag", 0)
	}
	retry(t, "the coordinator's metrics", func(context.Context) error {
		for _, n := range c.Brokers {
			page := scraper.Get(t, n.AdminAddr).Text
			lacks := func(owner *Node) bool {
				return !strings.Contains(page, fmt.Sprintf(`lag_records{group="lag",topic="lag-%d"} 0`, owner.ID))
			}
			if !slices.ContainsFunc(c.Brokers, lacks) {
				return nil
			}
		}
		return fmt.Errorf("none of %v shows the lag in all topics", c.Brokers)
	})
}
