package scenario

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"tidemark/test/harness/trial"
)

// Full is the flag -full.
var Full = flag.Bool("full", false, "add the scenarios that take long, or need a machine of their own")

// faultCount returns the rounds of the ledger scenario, in each cluster.
func faultCount(t *testing.T) int { return 4 * trial.Scale(t) }

// RoundCount returns the rounds of the relay and controllers scenarios, and of each fault that runs alone. It grows
// more slowly than the scale, because a round restarts several nodes.
func RoundCount(t *testing.T) int { return max(1, 2*trial.Scale(t)/5) }

// FaultDuration returns how long a fault lasts: just long enough to take effect, or with -full as long as a real one.
func FaultDuration(quick, full time.Duration) time.Duration {
	if *Full {
		return full
	}
	return quick
}

// NewRand returns a generator for the seed of this run.
func NewRand(t *testing.T) *rand.Rand {
	seed := trial.Seed(t)
	t.Logf("seed %d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}
