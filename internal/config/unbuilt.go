package config

import (
	"slices"
	"strings"
)

// unbuiltKeys lists the keys that work in Kafka but are not supported here. A * matches any ending. Keys that ask for a
// guard are in guardKeys. Keys that a single node does not need are listed only in doc/reference/compatibility.md.
var unbuiltKeys = []string{
	"early.start.listeners", "group.share.assignors", "group.share.persister.class.name",
	"kafka.metrics.*", "metric.reporters", "metrics.*", "remote.*", selectorKey,
	"ssl.keymanager.algorithm", "ssl.provider", "ssl.secure.random.implementation", "ssl.trustmanager.algorithm",
	"telemetry.max.bytes", "transaction.two.phase.commit.enable", "unstable.*",
}

func isOneOf(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, open := strings.CutSuffix(pattern, "*")
		return name == pattern || open && strings.HasPrefix(name, prefix)
	})
}

// WithoutEffect returns the unsupported static keys that differ from Kafka's default, sorted. It omits keys that ask
// for a guard.
func (n *Node) WithoutEffect() []string {
	var names []string
	for name, text := range n.static {
		if name == selectorKey && n.text(name) == rackAwareSelector {
			continue
		}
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
