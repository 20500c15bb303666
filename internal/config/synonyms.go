package config

import (
	"slices"
	"strings"
)

var (
	rollKeys      = []string{"log.roll.ms", "log.roll.hours"}
	jitterKeys    = []string{"log.roll.jitter.ms", "log.roll.jitter.hours"}
	retentionKeys = []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"}
	flushKeys     = []string{"log.flush.interval.ms", "log.flush.scheduler.interval.ms"}
)

// listenerPrefix begins a per-listener key. The listener's name in lower case and a dot follow it.
const listenerPrefix = "listener.name."

// listenerBase strips the prefix listener.name.NAME. from a key.
func listenerBase(name string) (base string, ok bool) {
	rest, ok := strings.CutPrefix(name, listenerPrefix)
	if !ok {
		return "", false
	}
	_, base, ok = strings.Cut(rest, ".")
	return base, ok
}

// brokerSynonyms returns the broker keys that can supply the value of name. The first that is set wins.
func brokerSynonyms(name string) []string {
	if same := unitSynonyms(name); same != nil {
		return same
	}
	base, ok := listenerBase(name)
	if !ok {
		return []string{name}
	}
	for _, m := range listenerMechanismKeys {
		if strings.HasSuffix(base, m) {
			return []string{name, m}
		}
	}
	return []string{name, base}
}

// unitSynonyms returns the keys for the same setting in several units, or nil when name is not one of them. As in
// Kafka, log.flush.interval.ms falls back to log.flush.scheduler.interval.ms but not vice versa.
func unitSynonyms(name string) []string {
	switch {
	case slices.Contains(rollKeys, name):
		return rollKeys
	case slices.Contains(jitterKeys, name):
		return jitterKeys
	case slices.Contains(retentionKeys, name):
		return retentionKeys
	case name == flushKeys[0]:
		return flushKeys
	default:
		return nil
	}
}

// brokerDefinition finds the definition of a broker key, which may have a listener prefix.
func brokerDefinition(name string) *Definition {
	for _, candidate := range append([]string{name}, brokerSynonyms(name)...) {
		for _, d := range []*Definitions{brokerDefinitions(), dynamicBrokerDefinitions(), ownDefinitions()} {
			if def := d.Lookup(candidate); def != nil {
				return def
			}
		}
	}
	return nil
}
