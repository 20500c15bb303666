//go:build synctests

package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/trial"
)

const faultsPerSeed = 5

// TestRandomFaults lets each seed choose a cluster and its faults. A seed does not fix the order in which goroutines
// run, so a failure may need several runs to recur.
func TestRandomFaults(t *testing.T) {
	t.Parallel()
	seeds := 20
	if testing.Short() {
		seeds = 2
	}
	for seed := range trial.Seeds(t, seeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			o := randomOptions(rng)
			simulate(t, seed, o, func(t *testing.T, c *cluster.Cluster) {
				c.Logf(t, "cluster: %+v", o)
				c.Format(t)
				c.Launch(t)
				order, left := rng.Perm(len(cluster.AllFaults)), faultsPerSeed
				faults := c.StartFaultRun(t, "ledger", rng)
				for _, i := range order {
					if f := cluster.AllFaults[i]; left > 0 && len(f.Targets(c.Nodes())) > 0 {
						faults.Inject(f, c.Nodes())
						left--
					}
				}
				faults.Check()
				c.Finish(t)
			})
		})
	}
}

func randomOptions(rng *rand.Rand) cluster.Options {
	oneIn := func(n int) bool { return rng.IntN(n) == 0 }
	o := cluster.Options{Dynamic: oneIn(2), Tiered: oneIn(2), Racks: oneIn(4), Secured: oneIn(8),
		Settings: map[string]string{"min.insync.replicas": "2"}}
	brokers := slices.Repeat([]cluster.Program{cluster.Go}, 3+max(0, rng.IntN(4)-1))
	switch {
	case oneIn(2):
		o.Combined, o.Brokers = brokers[:3], brokers[3:]
	case oneIn(2):
		o.Controllers, o.Brokers = 3, brokers
	default:
		o.Controllers, o.Brokers = 1, brokers
	}
	if oneIn(2) {
		o.Settings["metadata.log.max.record.bytes.between.snapshots"] = "5000"
	}
	if oneIn(4) {
		o.Settings["log.flush.interval.messages"] = "1"
	}
	return o
}

// TestEachFault runs every fault alone and long enough for a failover, whichever ones the seeds of TestRandomFaults
// choose.
func TestEachFault(t *testing.T) {
	t.Parallel()
	for _, f := range cluster.AllFaults {
		o := cluster.Options{Combined: cluster.AllGo, Brokers: []cluster.Program{cluster.Go},
			Settings: map[string]string{"min.insync.replicas": "2"}}
		if f.Name == cluster.PowerLossOfAll.Name {
			o.Settings["log.flush.interval.messages"] = "1"
		}
		t.Run(f.Name, func(t *testing.T) {
			runAndVerify(t, o, func(t *testing.T, c *cluster.Cluster) {
				faults := c.StartFaultRun(t, "alone", scenario.NewRand(t))
				faults.ExtraDuration = c.SessionTimeout
				faults.Inject(f, c.Nodes())
				faults.Check()
			})
		})
	}
}
