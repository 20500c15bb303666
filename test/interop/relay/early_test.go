//go:build oracle

package relay

import (
	"testing"
)

// earlyAccess has a test for each release that offers a type of group before its feature is on by default.
var earlyAccess = map[string]func(t *testing.T, version string){
	"3.7.0": earlyConsumerGroups,
	"3.8.1": earlyConsumerGroups,
	"3.9.2": earlyConsumerGroups,
	"4.1.1": func(t *testing.T, version string) {
		relayAll(t, version, installation{dirs: 1,
			format:   []string{"--feature", "share.version=1", "--feature", "streams.version=1"},
			warnings: []string{"unstable", "rebalance.protocols"},
			properties: map[string]string{"unstable.api.versions.enable": "true", "unstable.feature.versions.enable": "true",
				"group.coordinator.rebalance.protocols": "classic,consumer,streams"}}, "K T! K")
	},
}

// Kafka 3 offers the consumer protocol without group.version. Tidemark does not, but keeps the offsets of such groups,
// lets classic consumers continue them, and leaves records that this Kafka can load.
func earlyConsumerGroups(t *testing.T, version string) {
	warnings := []string{"new.enable", "type=consumer feature=group.version"}
	rl, _ := install(t, version, installation{dirs: 1, warnings: warnings, properties: map[string]string{
		"group.coordinator.new.enable": "true", "group.coordinator.rebalance.protocols": "classic,consumer"}})
	rl.RunEarlyConsumerGroups()
}
