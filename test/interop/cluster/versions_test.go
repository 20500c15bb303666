//go:build oracle

package cluster_test

import (
	"regexp"
	"slices"
	"testing"

	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/versions"
)

// securedRelease is the one whose cluster has SASL_SSL, SCRAM and ACLs.
const securedRelease = "3.9.2"

// TestVersionsBrokers runs Tidemark's brokers beside those of a release, at the levels of that release.
func TestVersionsBrokers(t *testing.T) {
	t.Parallel()
	versions.Open(t, versions.Brokers, func(t *testing.T, r versions.Release) {
		c := cluster.Start(t, cluster.Options{Brokers: cluster.Mixed, Kafka: r.Version, Secured: r.Version == securedRelease})
		levels := c.Broker(1).FeatureLevels(t).Finalized
		if r.Version != securedRelease { // with an authorizer, the page needs a token
			c.Run("why", whyScenario)
		}
		c.Run("new tools", newToolsScenario)
		spareOldCoordinators(t, c)
		c.Run("replacement", replacementScenario)
		wantQuietJava(t, c)
		c.Run("reassign", scenario.Reassignment)
		if levels[metadata.ShareVersionFeature] > 0 {
			c.Run("shares", scenario.ShareGroups)
		}
		if versions.Thorough() {
			c.Run("coordinators", scenario.CoordinatorFailover)
			c.Run("ledger", scenario.RandomFaults(0))
			c.Run("lose files", scenario.RepeatedFault("lost", cluster.LoseFiles))
		} else {
			c.Run("kill", scenario.RepeatedFault("kill", cluster.KillOne))
		}
		c.Run("stray writes", scenario.WritesOutsideTransaction)
		c.Run("departure", scenario.JoinAndLeave)
		c.WantLevels(t, levels)
		c.Finish(t)
	})
}

// spareOldCoordinators lets Tidemark's brokers coordinate all transactions beside Kafka 3.7. That Kafka loads its
// transactions again at each change of the ISR, and can then hang for good (KAFKA-15468).
func spareOldCoordinators(t *testing.T, c *cluster.Cluster) {
	if oracle.Before(c.KafkaVersion, "3.8") {
		c.PlaceTransactions(t, slices.Repeat([][]int32{{3, 2, 1}}, 3)...)
	}
}

// ofReloads matches the errors, with their causes, that a coordinator of Kafka 3.7 logs if a slow machine lets it lead
// in spite of spareOldCoordinators.
var ofReloads = regexp.MustCompile(`(?m)^.* ERROR (TransactionMetadata\(.*this should not happen.*|` +
	`.*\njava\.lang\.IllegalStateException: (TransactionalId |Transaction metadata's ).*)$`)

// unavoidableErrors matches the errors of a slow machine, and of a group coordinator whose partition gets a new leader
// while a write is pending, as in a controlled shutdown.
var unavoidableErrors = regexp.MustCompile(`controller event queue overloaded|` +
	`\[GroupCoordinator id=\d+\] .* failed due to.* the broker is not the current leader`)

// wantQuietJava checks that no Java node has logged an error.
func wantQuietJava(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for _, n := range c.Nodes() {
		output := n.History()
		if oracle.Before(c.KafkaVersion, "3.8") {
			output = ofReloads.ReplaceAllString(output, "")
		}
		for _, line := range oracle.Errors(output) {
			if !unavoidableErrors.MatchString(line) {
				t.Errorf("node %d reports: %s", n.ID, line)
			}
		}
	}
}
