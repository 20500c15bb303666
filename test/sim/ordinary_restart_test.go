//go:build synctests

package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// The leader fails with a record that it has not acknowledged, and returns after two elections.
func TestOrdinaryRestartReportsNoLoss(t *testing.T) {
	all := scenarios{}
	for name, fail := range map[string]func(*cluster.Node, testing.TB){
		"stop": (*cluster.Node).Stop, "kill": (*cluster.Node).Kill, "pause": (*cluster.Node).Pause,
	} {
		all[name] = func(t *testing.T, c *cluster.Cluster) {
			c.CreateTopic(t, "t", nil, []int32{1, 2, 3})
			c.FillTopic(t, "t", 10)
			leader := c.Broker(1)
			client := c.Client(t, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.AllISRAcks()))
			must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			for _, n := range c.Brokers[1:] {
				c.Block(n, leader)
			}
			time.Sleep(time.Second) // for the fetches that wait at the leader
			client.Produce(t.Context(), &kgo.Record{Topic: "t"}, nil)
			time.Sleep(100 * time.Millisecond)
			fail(leader, t)
			c.WaitFor(t, "t", "another leader", func(p cluster.Partition) bool { return p.Leader == 2 })
			c.Broker(2).Stop(t)
			c.FillTopic(t, "t", 10)
			c.EndFaults(t)
			c.WaitInSync(t, "t")
			c.CompareReplicas(t, "t")
			must.Succeed(t, cluster.ContainsAll(leader.History(), "removed uncommitted records"))
			for _, n := range c.Brokers {
				if kept := n.PartitionFiles("t", 0, "cut-*"); len(kept) > 0 || strings.Contains(n.History(), "leader lacks") {
					t.Errorf("%v reports a loss, and keeps %v", n, kept)
				}
			}
		}
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, all)
}
