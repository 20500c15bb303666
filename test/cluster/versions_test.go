//go:build cluster

package cluster

import (
	"testing"

	"tidemark/test/versions"
)

func TestVersionsBrokers(t *testing.T) {
	versions.Open(t, versions.Brokers, func(t *testing.T, r versions.Release) {
		c := Start(t, Options{Brokers: Mixed, Kafka: r.Version})
		c.Run("relay", relayScenario)
		c.Finish(t)
	})
}
