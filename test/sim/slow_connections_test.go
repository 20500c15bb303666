//go:build synctests

package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// countConnections returns a function that reports how many connections the nodes have opened to each other since.
func countConnections(c *cluster.Cluster) func() int {
	total := func() (n int) {
		for _, from := range c.Nodes() {
			for _, to := range c.Nodes() {
				n += c.Options.Network.Opened(from.Host, to.Host)
			}
		}
		return n
	}
	before := total()
	return func() int { return total() - before }
}

func wantFewConnections(t *testing.T, opened func() int, limit int) {
	t.Helper()
	got := opened()
	t.Logf("the nodes have opened %d connections", got)
	if got > limit {
		t.Errorf("that is more than %d", limit)
	}
}

// Every node takes longer to accept a connection than the timeouts of Raft, metadata fetches and health checks allow.
func TestSlowConnectionSetup(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]cluster.Options{
		"combined":  {Combined: cluster.AllGo, Secured: true, Settings: healthOptions.Settings},
		"dedicated": {Controllers: 3, Brokers: cluster.AllGo, Secured: true, Settings: healthOptions.Settings},
	} {
		for _, delay := range []time.Duration{3 * time.Second, 5 * time.Second} {
			t.Run(fmt.Sprint(name, "/", delay), func(t *testing.T) {
				runAndVerify(t, o, func(t *testing.T, c *cluster.Cluster) { restartWithSlowAccepts(t, c, delay) })
			})
		}
	}
}

// The brokers lose their connections to the only controller, which is slow to accept new ones.
func TestSlowReconnectionToTheController(t *testing.T) {
	reconnect := func(delay time.Duration) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			write, host := healthWriter(t, c, nil), c.Controllers[0].Host
			opened := countConnections(c)
			c.Options.Network.DelayAccepts(host, delay)
			c.Options.Network.ResetIncoming(host)
			time.Sleep(30 * time.Second)
			wantFewConnections(t, opened, 10*len(c.Brokers))
			c.CreateTopic(t, "new", nil, cluster.DefaultAssignment...)
			write(time.Second)
			wantFencings(t, c, 0)
			c.Options.Network.DelayAccepts(host, 0)
		}
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo},
		scenarios{"3s": reconnect(3 * time.Second), "5s": reconnect(5 * time.Second)})
}

func restartWithSlowAccepts(t *testing.T, c *cluster.Cluster, delay time.Duration) {
	c.AwaitVoters(t)
	write := healthWriter(t, c, nil)
	for _, n := range c.Nodes() {
		c.Options.Network.DelayAccepts(n.Host, delay)
	}
	opened := countConnections(c)
	restarted := c.Broker(c.ActiveController(t).ID%3 + 1)
	restarted.RestartAs(t, cluster.Go)
	c.WaitInSync(t, healthTopic)

	c.CreateTopic(t, "new", nil, []int32{restarted.ID, restarted.ID%3 + 1, (restarted.ID+1)%3 + 1})
	client := c.Client(t, kgo.TransactionalID("slow"), kgo.DefaultProduceTopic("new"))
	must.Succeed(t, client.BeginTransaction())
	must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{}).FirstErr())
	must.Succeed(t, client.EndTransaction(t.Context(), kgo.TryCommit))
	write(30 * time.Second)
	c.WaitInSync(t, "new")
	time.Sleep(time.Minute)
	wantFewConnections(t, opened, 60)
	wantFencings(t, c, 0)

	idle := countConnections(c)
	time.Sleep(time.Minute)
	wantFewConnections(t, idle, 0)
	for _, n := range c.Nodes() {
		c.Options.Network.DelayAccepts(n.Host, 0)
	}
	wantNoneAside(t, c.Brokers...)
}
