//go:build oracle

package cluster_test

import (
	"runtime"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/proc"
)

// withoutElection fails if the epoch of the quorum changes during a step. Other programs can starve a node for longer
// than any timeout, so without -full the step has three attempts.
func withoutElection(t *testing.T, c *cluster.Cluster, step func()) {
	t.Helper()
	for attempt := 1; ; attempt++ {
		_, before := c.Quorum(t)
		step()
		_, after := c.Quorum(t)
		if after.LeaderEpoch == before.LeaderEpoch {
			return
		}
		t.Logf("attempt %d: the epoch rose from %d to %d", attempt, before.LeaderEpoch, after.LeaderEpoch)
		if *scenario.Full || attempt == 3 {
			t.Fatal("there was an election, although no controller has failed")
		}
	}
}

// TestBusyMachine does not run in parallel, because it takes the processors from all other tests.
func TestBusyMachine(t *testing.T) {
	c := cluster.Start(t, scenario.CombinedOptions(false))
	w := c.StartWorkload(t, "busy")
	w.ChangeMetadata()
	c.AwaitVoters(t)
	withoutElection(t, c, func() {
		for range 8 * runtime.NumCPU() {
			defer proc.Start(t, "spinner", "sh", "-c", "while :; do :; done").Kill(t)
		}
		time.Sleep(scenario.FaultDuration(3*cluster.ElectionTimeout, time.Minute))
	})
	withoutElection(t, c, func() { // as when a virtual machine is paused
		for _, n := range c.Nodes() {
			n.Pause(t)
		}
		time.Sleep(2*cluster.ElectionTimeout + time.Second)
		c.EndFaults(t)
		w.AwaitProgressOf(t, cluster.MetadataClient)
	})
	w.Check(t)
}

// TestLedgerOfCombinedNodes covers what a simulation cannot: real signals, sockets and files under random faults.
func TestLedgerOfCombinedNodes(t *testing.T) {
	t.Parallel()
	for part, name := range []string{"static", "dynamic"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := cluster.Start(t, scenario.CombinedOptions(name == "dynamic"))
			c.Run("ledger", scenario.RandomFaults(part))
			c.Finish(t)
		})
	}
}
