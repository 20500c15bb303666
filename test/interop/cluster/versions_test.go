//go:build oracle

package cluster

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/versions"
)

// securedRelease is the one whose cluster has SASL_SSL, SCRAM and ACLs.
const securedRelease = "3.9.2"

// TestVersionsBrokers runs Tidemark's brokers beside those of a release, at the levels of that release.
func TestVersionsBrokers(t *testing.T) {
	t.Parallel()
	versions.Open(t, versions.Brokers, func(t *testing.T, r versions.Release) {
		c := Start(t, Options{Brokers: Mixed, Kafka: r.Version, Secured: r.Version == securedRelease})
		levels := c.Broker(1).featureLevels(t).finalized
		if r.Version != securedRelease { // with an authorizer, the page needs a token
			c.Run("why", whyScenario)
		}
		c.Run("new tools", newToolsScenario)
		c.spareOldCoordinators(t)
		c.Run("replacement", replacementScenario)
		c.wantQuietJava(t)
		c.Run("reassign", reassignScenario)
		if levels[metadata.ShareVersionFeature] > 0 {
			c.Run("shares", sharesScenario)
		}
		if versions.Thorough() {
			c.Run("coordinators", coordinatorsScenario)
			c.Run("ledger", ledgerScenario(0))
			c.Run("lose files", repeatedFault("lost", loseFiles))
		} else {
			c.Run("kill", repeatedFault("kill", killOne))
		}
		c.Run("stray writes", strayWritesScenario)
		c.Run("departure", departureScenario)
		c.wantLevels(t, levels)
		c.Finish(t)
	})
}

// spareOldCoordinators lets Tidemark's brokers coordinate all transactions beside Kafka 3.7. That Kafka loads its
// transactions again at each change of the in-sync set, and can then hang for good (KAFKA-15468).
func (c *Cluster) spareOldCoordinators(t *testing.T) {
	if oracle.Before(c.Kafka.Version, "3.8") {
		c.placeTransactions(t, slices.Repeat([][]int32{{3, 2, 1}}, 3)...)
	}
}

// placeTransactions moves the partitions of the transaction log, and lets their first replicas lead.
func (c *Cluster) placeTransactions(t *testing.T, replicas ...[]int32) {
	t.Helper()
	c.transactionCoordinator(t, "any") // this creates the topic
	c.moveReplicas(t, kafka.TransactionsTopic, replicas...)
	c.ElectPreferred(t, kafka.TransactionsTopic)
}

// wantLevels waits until all brokers show these finalized levels, and no others.
func (c *Cluster) wantLevels(t *testing.T, want map[string]int16) {
	t.Helper()
	for _, n := range c.live() {
		retry(t, "the levels on "+n.String(), func(context.Context) error {
			if got := n.featureLevels(t).finalized; !maps.Equal(got, want) {
				return fmt.Errorf("they are %v, want %v", got, want)
			}
			return nil
		})
	}
}

// ofReloads matches the errors, with their causes, that a coordinator of Kafka 3.7 logs if a slow machine lets it lead
// in spite of spareOldCoordinators.
var ofReloads = regexp.MustCompile(`(?m)^.* ERROR (TransactionMetadata\(.*this should not happen.*|` +
	`.*\njava\.lang\.IllegalStateException: (TransactionalId |Transaction metadata's ).*)$`)

// wantQuietJava checks that no Java node has logged an error.
func (c *Cluster) wantQuietJava(t *testing.T) {
	t.Helper()
	for _, n := range c.Nodes() {
		output := n.History()
		if oracle.Before(c.Kafka.Version, "3.8") {
			output = ofReloads.ReplaceAllString(output, "")
		}
		for _, line := range oracle.Errors(output) {
			if !strings.Contains(line, "controller event queue overloaded") { // the machine is slow
				t.Errorf("node %d reports: %s", n.ID, line)
			}
		}
	}
}
