//go:build oracle

package cluster_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/versions"
)

// TestVersionsUpgrade begins with the oldest binaries at the oldest level. While Tidemark's brokers stay registered,
// the Java nodes get the binaries of a release, and then the cluster gets its levels.
func TestVersionsUpgrade(t *testing.T) {
	t.Parallel()
	versions.Open(t, versions.Brokers, func(t *testing.T, r versions.Release) {
		c := cluster.Start(t, cluster.Options{Brokers: cluster.Mixed, Kafka: "3.7.0", Release: "3.7-IV2"})
		w, java := c.StartWorkload(t, "old"), c.Broker(1)
		spareOldCoordinators(t, c)
		w.UseCoordinators(t)
		if r.Version != c.KafkaVersion {
			upgradeJava(t, c, r.Version)
			w.Recover(t)
		}
		c.WantLevels(t, map[string]int16{metadata.MetadataVersionFeature: 17})
		wantSameVersions(t, c)

		levels := java.FeatureLevels(t).Highest
		delete(levels, metadata.KRaftVersionFeature) // the quorum stays static
		others := slices.DeleteFunc(slices.Sorted(maps.Keys(levels)), isMetadataVersion)
		for _, name := range append([]string{metadata.MetadataVersionFeature}, others...) {
			c.Broker(2).WaitForTool(t, "upgraded to", "kafka-features", "upgrade", "--feature",
				fmt.Sprint(name, "=", levels[name]))
		}
		c.WantLevels(t, levels)
		w.Check(t)
		c.Run("relay", relayScenario)
		c.Finish(t)
	})
}

func isMetadataVersion(name string) bool { return name == metadata.MetadataVersionFeature }
