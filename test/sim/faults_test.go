//go:build synctests

package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/trial"
)

// seedPlan describes what each seed of a test chooses from.
type seedPlan struct {
	basicFaults, partialFaults int
	tieredOneIn, securedOneIn  int
	overlapping, replays       bool
}

func TestRandomFaults(t *testing.T) {
	runSeeds(t, 20, seedPlan{basicFaults: 5, partialFaults: 1, tieredOneIn: 2, securedOneIn: 8})
}

// TestRandomPartialFaults has short runs and few expensive clusters, so that it can cover thousands of seeds.
func TestRandomPartialFaults(t *testing.T) {
	runSeeds(t, 10, seedPlan{partialFaults: 2, tieredOneIn: 10, securedOneIn: 50})
}

// TestOverlappingFaults goes through the kinds of cluster.Overlaps, one for each seed.
func TestOverlappingFaults(t *testing.T) {
	runSeeds(t, 12, seedPlan{overlapping: true, tieredOneIn: 10, securedOneIn: 50})
}

// TestReplayDuringFaults runs "log replay" again and again, with --catch-up if the seed is odd.
func TestReplayDuringFaults(t *testing.T) {
	runSeeds(t, 2, seedPlan{basicFaults: 4, partialFaults: 1, tieredOneIn: 10, securedOneIn: 50, replays: true})
}

// runSeeds lets each seed choose a cluster and its faults. A seed does not fix the order in which goroutines run, so a
// failure may need several runs to recur.
func runSeeds(t *testing.T, seeds int, plan seedPlan) {
	t.Parallel()
	counts := newFaultCounts(t)
	for seed := range trial.Seeds(t, trial.Count(seeds, 2)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			o, overlap := randomOptions(rng, plan), cluster.Overlaps[seed%uint64(len(cluster.Overlaps))]
			if plan.overlapping && overlap.Configure != nil {
				overlap.Configure(&o)
			}
			simulate(t, seed, o, func(t *testing.T, c *cluster.Cluster) {
				c.Logf(t, "cluster: %+v", o)
				c.Format(t)
				c.Launch(t)
				faults := c.StartFaultRun(t, "ledger", rng)
				defer counts.add(faults.Counts)
				if plan.replays {
					faults.StartReplays(seed%2 == 1)
				}
				if plan.overlapping {
					faults.InjectOverlapping(overlap)
				}
				for _, turn := range rng.Perm(plan.basicFaults + plan.partialFaults) {
					list := cluster.BasicFaults
					if turn < plan.partialFaults {
						list = cluster.PartialFaults
					}
					faults.Inject(randomFault(rng, list, c), c.Nodes())
				}
				faults.Check()
				c.Finish(t)
			})
		})
	}
}

// faultCounts adds up the faults of all seeds, and logs them at the end of the test.
type faultCounts struct {
	mu     sync.Mutex
	byKind map[string]int
}

func newFaultCounts(t *testing.T) *faultCounts {
	c := &faultCounts{byKind: map[string]int{}}
	t.Cleanup(func() {
		for _, kind := range slices.Sorted(maps.Keys(c.byKind)) {
			t.Logf("injected: %5d %s", c.byKind[kind], kind)
		}
	})
	return c
}

func (c *faultCounts) add(more map[string]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for kind, n := range more {
		c.byKind[kind] += n
	}
}

func randomFault(rng *rand.Rand, list []cluster.Fault, c *cluster.Cluster) cluster.Fault {
	for {
		if f := list[rng.IntN(len(list))]; len(f.Targets(c.Nodes())) > 0 {
			return f
		}
	}
}

// faultSettings let retention run while a fault lasts.
func faultSettings() map[string]string {
	return map[string]string{"min.insync.replicas": "2", "log.retention.check.interval.ms": "2400",
		"log.initial.task.delay.ms": "2400"}
}

func randomOptions(rng *rand.Rand, plan seedPlan) cluster.Options {
	oneIn := func(n int) bool { return rng.IntN(n) == 0 }
	o := cluster.Options{Dynamic: oneIn(2), Tiered: oneIn(plan.tieredOneIn), Racks: oneIn(4),
		Secured: oneIn(plan.securedOneIn), Settings: faultSettings()}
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
	fsync := oneIn(4)
	if fsync {
		o.Settings["log.flush.interval.messages"] = "1"
	}
	// Without fsync, the only good copy survives only if the election waits for it.
	if plan.overlapping && (!fsync || oneIn(2)) {
		o.Settings[recoveryTimeout] = "3600000"
	}
	if oneIn(4) {
		cluster.ScrubOften(&o)
	}
	return o
}

// TestEachFault runs every fault alone and long enough for a failover, whichever ones the seeds of TestRandomFaults
// choose.
func TestEachFault(t *testing.T) {
	t.Parallel()
	for _, f := range slices.Concat(cluster.BasicFaults, cluster.PartialFaults) {
		o := cluster.Options{Combined: cluster.AllGo, Brokers: []cluster.Program{cluster.Go}, Settings: faultSettings()}
		if strings.HasPrefix(f.Name, cluster.PowerLossOfAll.Name) {
			o.Settings["log.flush.interval.messages"] = "1"
		}
		test := func(leaderAcks bool) func(*testing.T) {
			return func(t *testing.T) {
				runAndVerify(t, o, func(t *testing.T, c *cluster.Cluster) {
					faults := c.StartFaultRun(t, "alone", scenario.NewRand(t))
					faults.ExtraDuration = c.SessionTimeout
					faults.LeaderAcks = func() bool { return leaderAcks }
					faults.Inject(f, c.Nodes())
					faults.Check()
				})
			}
		}
		t.Run(f.Name, test(false))
		if f.LeavesLeaderRunning() {
			t.Run(f.Name+" with acks=1", test(true))
		}
	}
}
