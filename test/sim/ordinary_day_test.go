//go:build synctests

package sim

import (
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/day"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

// In a cluster that has lost nothing, no operation reads or copies more than it must, and no client gets an error.
func TestOrdinaryDay(t *testing.T) {
	simulate(t, trial.Seed(t), cluster.Options{Combined: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		result := day.Run(t, c, day.Options{LeadersPerBroker: 1, PartitionBytes: 7 << 20,
			EvictCache: (*cluster.Node).EvictSimulatedCache})
		t.Log("\n" + day.Table(result))
		must.Succeed(t, result.Violations())
		c.Finish(t)
	})
}
