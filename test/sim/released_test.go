//go:build synctests

package sim

import (
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/trial"
)

func TestGrowthOfReleasedNodes(t *testing.T) {
	t.Parallel()
	for name, from := range scenario.ReleasedNodes {
		t.Run(name, func(t *testing.T) {
			simulate(t, trial.Seed(t), scenario.ReleasedNodeOptions, func(t *testing.T, c *cluster.Cluster) {
				scenario.GrowReleasedNode(t, c, from)
			})
		})
	}
}

func TestGrowthOfReleasedController(t *testing.T) {
	simulate(t, trial.Seed(t), scenario.ReleasedControllerOptions, scenario.GrowReleasedController)
}
