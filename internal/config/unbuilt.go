package config

import (
	"slices"
	"strings"
)

// unbuiltKeys are the keys of what is not supported, though Kafka does what they say; a * stands for every ending. Those
// that ask for a guard are in guardKeys, those that one node has no use for in doc/compat.md alone.
var unbuiltKeys = []string{
	"config.providers", "connection.failed.authentication.delay.ms", "controller.quota.window.*", "delegation.token.*",
	"early.start.listeners", everyoneKey, "group.share.*", "group.streams.*", "kafka.metrics.*", "metric.reporters",
	"metrics.*", "remote.*", "replica.selector.class", "sasl.*", "ssl.*",
	"telemetry.max.bytes", "transaction.two.phase.commit.enable", "unstable.*",
}

func isOneOf(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, open := strings.CutSuffix(pattern, "*")
		return name == pattern || open && strings.HasPrefix(name, prefix)
	})
}

// WithoutEffect returns the static keys, sorted, that ask for something that is not supported and no guard: those that are
// set to something else than Kafka's default.
func (n *Node) WithoutEffect() []string {
	var names []string
	for name, text := range n.static {
		def, guard := brokerDefinition(name), guardKeyOf(name)
		base := name
		if def != nil { // without the prefixes of a listener and a mechanism
			base = def.Name
		}
		if isOneOf(unbuiltKeys, base) && (guard == nil || !guard.askedBy(text)) &&
			(def == nil || def.Null || strings.TrimSpace(text) != def.Default) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
