//go:build synctests

package sim

import (
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/trial"
)

func TestBrokers(t *testing.T) {
	runEach(t, cluster.Options{Brokers: cluster.AllGo, Racks: true,
		Settings: map[string]string{"min.insync.replicas": "2"}}, scenarios{
		"coordinators": scenario.CoordinatorFailover,
		"offsets":      scenario.UnreplicatedOffsets,
		"lag":          scenario.ConsumerLag,
		"isolated":     scenario.IsolatedLeader,
		"reassign":     scenario.Reassignment,
		"tools":        scenario.AdminTools,
		"shares":       scenario.ShareGroups,
		"stray writes": scenario.WritesOutsideTransaction,
		"departure":    scenario.JoinAndLeave,
	})
}

func TestMetadataVersionUpgrade(t *testing.T) {
	runAndVerify(t, cluster.Options{Brokers: cluster.AllGo, Release: "4.2-IV1"}, scenario.UpgradeMetadataVersion)
}

func TestReplication(t *testing.T) {
	run(t, scenario.ReplicationOptions(cluster.Go), scenario.Replication)
}

func TestMembership(t *testing.T) {
	run(t, scenario.MembershipOptions(cluster.Go, ""), func(_ *testing.T, c *cluster.Cluster) {
		scenario.NewMembership(c).RunAll()
	})
}

func TestStandbyPromotion(t *testing.T) {
	run(t, scenario.MembershipOptions(cluster.Go, ""), func(_ *testing.T, c *cluster.Cluster) {
		scenario.NewMembership(c).RunPromotion()
	})
}

func TestRemoteController(t *testing.T) {
	run(t, scenario.RemoteControllerOptions(cluster.Go), func(t *testing.T, c *cluster.Cluster) {
		scenario.ReplicateBothWays(t, c)
		scenario.RemoteController(c)
	})
}

func TestFullDiskBesideAMetadataDirectory(t *testing.T) {
	run(t, scenario.FullDataDiskOptions, scenario.FullDataDisk)
}

func TestDeadLetters(t *testing.T) {
	runAndVerify(t, cluster.Options{Combined: cluster.AllGo, Secured: true}, func(t *testing.T, c *cluster.Cluster) {
		c.Broker(1).WaitForTool(t, "upgraded to 2", "kafka-features", "upgrade", "--feature", "share.version=2")
		scenario.DeadLetters(t, c)
	})
}

func TestTieredReplicas(t *testing.T) {
	runAndVerify(t, cluster.Options{Brokers: cluster.AllGo, Tiered: true}, scenario.TieredReplicas)
}

func TestTieredClusterFromBackups(t *testing.T) {
	runAndVerify(t, cluster.Options{Combined: cluster.AllGo, Tiered: true}, scenario.TieredBackups)
}

func TestSharedTiers(t *testing.T) {
	simulate(t, trial.Seed(t), scenario.SharedTiersOptions(cluster.Go), scenario.SharedTiers)
}
