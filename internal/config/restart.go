package config

import (
	"maps"
	"slices"
	"strings"
)

// A value for the listeners or SASL that is already stored in the metadata still overrides the file.

// needsRestart reports whether a key configures the listeners or SASL. Kafka lets clients change such keys, but a
// running Tidemark broker does not open listeners or set up mechanisms.
func needsRestart(name string) bool {
	def := settingDefinition(name)
	if def == nil {
		return isClientLoginKey(name)
	}
	return name == listenersKey || name == protocolsKey || strings.HasPrefix(def.Name, "sasl.") ||
		def.Name == "connections.max.reauth.ms" || def.Name == "tidemark.oauth.unsecured"
}

// CheckNoRestart rejects a new value for a key that configures the listeners or SASL. props holds the values that a
// request sets, and stored the resource's current dynamic configs. Deleting a stored value is always allowed. The error
// is an [*Error] of [ErrInvalidRequest].
func CheckNoRestart(props, stored map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(props)) {
		if text, set := stored[name]; needsRestart(name) && (!set || text != props[name]) {
			return invalidRequest("%s cannot be changed while the broker runs: set it in the broker's properties file, "+
				"delete any dynamic value with --delete-config, and restart the broker", name)
		}
	}
	return nil
}

// checkNoRestart is [CheckNoRestart] for a running broker, which also accepts a value that it has already.
func (n *Node) checkNoRestart(next *Node, props, stored map[string]string) error {
	if n.host == nil {
		return nil
	}
	changed := maps.Clone(props)
	maps.DeleteFunc(changed, func(name, _ string) bool {
		text, set := n.effective[name]
		return set && text == next.effective[name]
	})
	return CheckNoRestart(changed, stored)
}

// SameListeners reports whether both nodes have the same listeners and the same SASL settings.
func (n *Node) SameListeners(other *Node) bool {
	for _, props := range []map[string]string{n.effective, other.effective} {
		for name := range props {
			if n.effective[name] != other.effective[name] && needsRestart(name) {
				return false
			}
		}
	}
	return true
}
