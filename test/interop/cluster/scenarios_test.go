//go:build oracle

package cluster

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/trial"
)

var fullFlag = flag.Bool("full", false, "add the scenarios that take too long for CI, or need a machine of their own")

// faultCount returns the rounds of the ledger scenario, in each cluster.
func faultCount(t *testing.T) int { return 4 * trial.Scale(t) }

// roundCount returns the rounds of the relay and controllers scenarios, and of each fault that runs alone. It grows
// more slowly than the scale, because a round restarts several nodes.
func roundCount(t *testing.T) int { return max(1, 2*trial.Scale(t)/5) }

// lasting returns how long a fault lasts: just long enough to take effect, or with -full as long as a real one.
func lasting(quick, full time.Duration) time.Duration {
	if *fullFlag {
		return full
	}
	return quick
}

// Run runs a scenario, which must leave all nodes running. A failure ends the test, because it may leave some down.
func (c *Cluster) Run(name string, scenario func(*testing.T, *Cluster)) {
	if !c.owner.(*testing.T).Run(name, func(t *testing.T) { scenario(t, c) }) {
		c.owner.FailNow()
	}
}

func TestMixedBrokers(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Brokers: Mixed, Release: "4.2-IV1"})
	c.Run("upgrade", upgradeScenario)
	c.Run("verification", verificationScenario)
	c.Run("isolated", isolatedScenario)
	c.Run("reassign", reassignScenario)
	c.Run("shares", sharesScenario)
	c.Run("relay", relayScenario)
	c.Run("ledger", ledgerScenario(0))
	c.Finish(t)
}

func TestSecuredBrokers(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Brokers: Mixed, Secured: true, Tiered: true})
	c.Run("relay", relayScenario)
	c.Run("ledger", ledgerScenario(1))
	c.Finish(t)
}

func TestGoBrokers(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Brokers: AllGo, Racks: *fullFlag,
		Settings: map[string]string{"offsets.commit.timeout.ms": "2000", "min.insync.replicas": "2"}})
	c.Run("rolling", rollingScenario)
	c.Run("coordinators", coordinatorsScenario)
	c.Run("offsets", offsetsScenario)
	c.Run("lag", lagScenario)
	if *fullFlag {
		c.Run("reassign", reassignScenario)
		c.Run("tools", toolsScenario)
	}
	c.Run("ledger", ledgerScenario(2))
	c.Finish(t)
}

// This cluster has no JVM, and Kafka's default session.
func TestGoNodes(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Controller: Go, Brokers: AllGo,
		Settings: map[string]string{"broker.session.timeout.ms": fmt.Sprint(defaultSession.Milliseconds())}})
	for i, f := range slices.Concat(dataFaults, []fault{longFreeze}) {
		c.Run(f.name, repeatedFault(fmt.Sprint("alone-", i), f))
	}
	if *fullFlag {
		c.Run("ledger", ledgerScenario(4))
	}
	c.Finish(t)
}

func TestThreeControllers(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Controllers: 3, Brokers: AllGo, Racks: true})
	c.Run("uncommitted", ignoresUncommittedMetadata)
	c.Run("rolling", rollingScenario)
	c.Run("controllers", controllersScenario)
	c.Finish(t)
}
