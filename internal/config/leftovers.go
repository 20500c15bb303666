package config

import (
	"maps"
	"slices"
)

// Another version of Kafka may have stored keys that this one does not know, and values that it would refuse. They stay
// in the metadata for the way back, and never stand in the way of a change (KAFKA-19851).

// Foreign reports whether a key is one that resources of this kind do not have here. Brokers take every key, because a
// plugin might read it.
func (t ResourceType) Foreign(name string) bool {
	return t != BrokerResource && t.definition(name) == nil
}

// withoutLeftovers returns the new and the old configs of a resource without the leftovers that the change leaves
// alone. A value that is valid only together with others is no leftover.
func (v Validator) withoutLeftovers(r Resource, configs, old map[string]string) (_, _ map[string]string) {
	known := maps.Clone(old)
	maps.DeleteFunc(known, func(name, _ string) bool { return r.Type.Foreign(name) })
	sound := len(known) == 0 || v.check(r, known, nil) == nil
	configs, old = maps.Clone(configs), maps.Clone(old)
	for name, text := range old {
		if now, kept := configs[name]; !kept || now != text {
			continue
		}
		if r.Type.Foreign(name) || !sound && v.check(r, map[string]string{name: text}, nil) != nil {
			delete(configs, name)
			delete(old, name)
		}
	}
	return configs, old
}

// ValidOverrides returns a topic's configs without the invalid values. If one of them decides what is removed, the
// topic keeps all its records, because the broker's default might remove some that it was meant to keep.
func (n *Node) ValidOverrides(overrides map[string]string) map[string]string {
	valid, keep := map[string]string{}, map[string]string{}
	for key, value := range overrides {
		if _, err := n.Topic(map[string]string{key: value}); err == nil {
			valid[key] = value
			continue
		}
		if key == "cleanup.policy" || key == "retention.ms" || key == "retention.bytes" {
			keep["retention.ms"], keep["retention.bytes"] = "-1", "-1"
		}
		compacts := slices.Contains(n.topicDefaults["cleanup.policy"].list, "compact")
		if key == "cleanup.policy" && compacts || key == "min.compaction.lag.ms" || key == "delete.retention.ms" {
			keep["min.compaction.lag.ms"] = unlimited
		}
	}
	maps.Copy(valid, keep)
	return valid
}
