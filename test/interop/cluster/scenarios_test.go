//go:build oracle

package cluster_test

import (
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/oracle"
)

func TestMixedBrokers(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Brokers: cluster.Mixed, Release: "4.2-IV1"})
	c.Run("upgrade", scenario.UpgradeMetadataVersion)
	c.Run("verification", verificationScenario)
	c.Run("isolated", scenario.IsolatedLeader)
	c.Run("reassign", scenario.Reassignment)
	c.Run("shares", scenario.ShareGroups)
	c.Run("relay", relayScenario)
	c.Run("ledger", scenario.RandomFaults(0))
	c.Finish(t)
}

func TestSecuredBrokers(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Brokers: cluster.Mixed, Secured: true, Tiered: true})
	c.Run("relay", relayScenario)
	c.Run("ledger", scenario.RandomFaults(1))
	c.Finish(t)
}

func TestGoBrokers(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Brokers: cluster.AllGo, Racks: *scenario.Full,
		Settings: map[string]string{"offsets.commit.timeout.ms": "2000", "min.insync.replicas": "2"}})
	c.Run("rolling", scenario.RollingRestart)
	c.Run("coordinators", scenario.CoordinatorFailover)
	c.Run("offsets", scenario.UnreplicatedOffsets)
	c.Run("lag", scenario.ConsumerLag)
	if *scenario.Full {
		c.Run("reassign", scenario.Reassignment)
		c.Run("tools", scenario.AdminTools)
	}
	c.Run("ledger", scenario.RandomFaults(2))
	c.Finish(t)
}

func TestThreeControllers(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Controllers: 3, Brokers: cluster.AllGo, Racks: true})
	c.Run("uncommitted", uncommittedScenario)
	c.Run("rolling", scenario.RollingRestart)
	c.Run("controllers", scenario.ControllerFailover)
	c.Finish(t)
}

func TestGoController(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Controller: cluster.Go, Brokers: cluster.Mixed, Secured: true})
	c.Run("kills", scenario.KillOnlyController)
	c.Run("restore", scenario.RestoreController)
	c.Run("ledger", scenario.RandomFaults(3))
	c.Finish(t)
}

func TestGrowth(t *testing.T) {
	t.Parallel()
	scenario.GrowSingleNode(t, cluster.Options{Controller: cluster.Go, Brokers: []cluster.Program{cluster.Go, cluster.Go,
		cluster.Java}})
}

func TestReplication(t *testing.T) {
	t.Parallel()
	scenario.Replication(t, cluster.Start(t, scenario.ReplicationOptions(cluster.Java)))
}

func TestMembership(t *testing.T) {
	if !*scenario.Full { // with it, a step measures a time, and other clusters must not take the cores
		t.Parallel()
	}
	scenario.NewMembership(cluster.Start(t, scenario.MembershipOptions(cluster.Java, oracle.Version))).RunAll()
}

func TestFullDiskBesideAMetadataDirectory(t *testing.T) {
	t.Parallel()
	scenario.FullDataDisk(t, cluster.Start(t, scenario.FullDataDiskOptions))
}

func TestDeadLetters(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Combined: []cluster.Program{cluster.Java},
		Brokers: []cluster.Program{cluster.Go, cluster.Go}, Kafka: "4.4.0", Secured: true})
	scenario.DeadLetters(t, c)
	c.Finish(t)
}

func TestTiersBesideKafka(t *testing.T) {
	t.Parallel()
	scenario.SharedTiers(t, cluster.New(t, scenario.SharedTiersOptions(cluster.Java)))
}

// In this test and the next two, Kafka takes over the voters at the end if the flag -full is set.
func TestChangesOfVoters(t *testing.T) {
	t.Parallel()
	scenario.ChangeVoters(t, cluster.Start(t, cluster.Options{Combined: cluster.AllGo}))
}

func TestGrowthOfReleasedNodes(t *testing.T) {
	t.Parallel()
	for name, from := range scenario.ReleasedNodes {
		t.Run(name, func(t *testing.T) { scenario.GrowReleasedNode(t, cluster.New(t, scenario.ReleasedNodeOptions), from) })
	}
}

func TestGrowthOfReleasedController(t *testing.T) {
	t.Parallel()
	scenario.GrowReleasedController(t, cluster.New(t, scenario.ReleasedControllerOptions))
}
