package config

import (
	"slices"
	"strings"
)

// effect says what Tidemark does with one of Kafka's broker keys. Every key is checked, stored and shown, whatever its
// effect. doc/reference/configuration.md is generated from these marks, so change the mark when you implement a key.
// The values that a key refuses, because they ask for a guard, are in guardKeys.
type effect int8

const (
	obeyed      effect = iota
	inCluster          // obeyed by the nodes of a cluster; a single node has no use for it
	unsupported        // its feature is missing, and the start warns of a value other than the default

	// The remaining keys are ignored without a warning, because no user misses them. The mark names the reason.
	noSuchPool      // it sizes threads, queues or buffers of the Java broker
	noSuchTimer     // it times a wait or a periodic task of the Java broker
	fixedConnection // it tunes connections to other nodes
	fixedRenewal    // it tunes the renewal of a node's own login
	fixedQuorum     // it tunes the replication of the metadata log
	builtInTiers    // it loads or tunes a Java plug-in for tiered storage
)

// is marks a row of a table of definitions.
func (d Definition) is(e effect) Definition {
	d.effect = e
	return d
}

// unsupportedPrefixes begin the keys of unsupported features, whose plug-ins add keys that have no definition here.
var unsupportedPrefixes = []string{"kafka.metrics.", "metrics.", "unstable."}

// WithoutEffect returns the unsupported static keys that differ from Kafka's default, sorted. It omits keys that ask
// for a guard.
func (n *Node) WithoutEffect() []string {
	var names []string
	for name, text := range n.static {
		if name == selectorKey && n.text(name) == rackAwareSelector {
			continue
		}
		if guard := guardKeyOf(name); asksForUnsupported(name, text) && (guard == nil || !guard.askedBy(text)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func asksForUnsupported(name, text string) bool {
	def := brokerDefinition(name)
	if def == nil {
		return slices.ContainsFunc(unsupportedPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	}
	return def.effect == unsupported && (def.Null || strings.TrimSpace(text) != def.Default)
}
