//go:build oracle

package scale

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/scraper"
)

func TestThirtyBrokers(t *testing.T) {
	const brokers, topics = 30, 10
	c := cluster.Start(t, cluster.Options{Controllers: 3, Controller: cluster.Go, Secured: true, Measured: true,
		Brokers: slices.Repeat([]cluster.Program{cluster.Go}, brokers)})
	used := map[*cluster.Node]usage{}
	measure := func(n *cluster.Node) { used[n] = used[n].plus(scraper.Get(t, n.AdminAddr)) }
	began := time.Now()
	scenario.TopicsAndRollingRestart(t, c, topics, measure)
	t.Logf("the topics and restarts took %v", time.Since(began).Round(time.Second))
	for _, n := range c.Nodes() {
		measure(n)
	}
	for role, nodes := range map[string][]*cluster.Node{"broker": c.Brokers, "controller": c.Controllers} {
		var sum usage
		for _, n := range nodes {
			sum.connections += used[n].connections
			sum.cpuSeconds += used[n].cpuSeconds
			sum.peakBytes += used[n].peakBytes
		}
		count := float64(len(nodes))
		t.Logf("mean per %s: %.0f connections accepted from nodes, %.1f s of CPU, %.0f MiB of peak memory", role,
			sum.connections/count, sum.cpuSeconds/count, sum.peakBytes/count/(1<<20))
	}
}

// usage is what the processes of one node have consumed.
type usage struct{ connections, cpuSeconds, peakBytes float64 }

// plus adds the metrics of one process.
func (u usage) plus(page scraper.Page) usage {
	for series, value := range page.Samples {
		name, labels, _ := strings.Cut(series, "{")
		if (name == "tidemark_connections" || name == "tidemark_connections_closed_total") &&
			!strings.Contains(labels, `"CLIENT"`) {
			u.connections += value
		}
	}
	u.cpuSeconds += page.Samples["process_cpu_seconds_total"]
	u.peakBytes = max(u.peakBytes, page.Samples["process_resident_memory_peak_bytes"])
	return u
}
