//go:build oracle

package cluster

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/versions"
)

// TestVersionsUpgrade begins with the oldest binaries at the oldest level. While Tidemark's brokers stay registered,
// the Java nodes get the binaries of a release, and then the cluster gets its levels.
func TestVersionsUpgrade(t *testing.T) {
	t.Parallel()
	versions.Open(t, versions.Brokers, func(t *testing.T, r versions.Release) {
		c := Start(t, Options{Brokers: Mixed, Kafka: "3.7.0", Release: "3.7-IV2"})
		w, java := c.StartLoad(t, "old"), c.Broker(1)
		c.spareOldCoordinators(t)
		w.UseCoordinators(t)
		if r.Version != c.Kafka.Version {
			c.upgradeJava(t, r.Version)
			w.settle(t)
		}
		c.wantLevels(t, map[string]int16{metadata.MetadataVersionFeature: 17})
		c.wantSameVersions(t)

		levels := java.featureLevels(t).highest
		delete(levels, metadata.KRaftVersionFeature) // the quorum stays static
		others := slices.DeleteFunc(slices.Sorted(maps.Keys(levels)), isMetadataVersion)
		for _, name := range append([]string{metadata.MetadataVersionFeature}, others...) {
			c.Broker(2).waitForTool(t, "upgraded to", "kafka-features", "upgrade", "--feature",
				fmt.Sprint(name, "=", levels[name]))
		}
		c.wantLevels(t, levels)
		w.Judge(t)
		c.Run("relay", relayScenario)
		c.Finish(t)
	})
}

func isMetadataVersion(name string) bool { return name == metadata.MetadataVersionFeature }
