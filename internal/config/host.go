package config

import (
	"cmp"
	"maps"

	"tidemark/internal/provider"
)

// Host gives dynamic configs access to a running broker and its machine.
type Host struct {
	// System supplies the values for config.providers.
	System provider.System
	// Check refuses a dynamic change that the broker could not apply. keys are those that the request names.
	Check func(next *Node, keys []string) error
}

// WithHost returns n for a running broker. Without a host, placeholders in dynamic configs stay as they are.
func (n *Node) WithHost(host Host) *Node {
	next := *n
	next.host = &host
	return &next
}

// mergeDynamic returns the static configs with the dynamic ones on top. It leaves out the keys whose placeholders
// cannot be filled in, and returns their errors.
func (n *Node) mergeDynamic(cluster, broker map[string]string) (effective map[string]string, failed map[string]error) {
	failed = map[string]error{}
	declared := map[string]string{}
	maps.Copy(declared, cluster)
	maps.Copy(declared, broker)
	effective, fill := n.static, n.filler(declared)
	for _, level := range []map[string]string{cluster, broker} {
		filled := make(map[string]string, len(level))
		for key, text := range level {
			if value, err := fill(key, text); err != nil {
				failed[key] = err
			} else {
				filled[key] = value
			}
		}
		effective = override(effective, filled)
	}
	return effective, failed
}

// filler chooses the providers for dynamic configs.
//
// Kafka lets a client declare providers, and so read any variable or file back through DescribeConfigs. Here such
// providers cannot replace the static ones with their allow lists, and fill in only values that are never shown.
func (n *Node) filler(dynamic map[string]string) func(key, text string) (string, error) {
	if n.host == nil {
		return func(_, text string) (string, error) { return text, nil }
	}
	if n.static[provider.Key] != "" {
		providers, _ := provider.New(n.static, n.host.System) // the start has checked them
		return providers.Fill
	}
	providers, unsupported := provider.New(dynamic, n.host.System)
	return func(key, text string) (string, error) {
		if def := brokerDefinition(key); def == nil || def.Type != Password {
			return text, nil
		}
		value, err := providers.Fill(key, text)
		return value, cmp.Or(unsupported, err)
	}
}

func (n *Node) checkWithHost(next *Node, keys []string) error {
	if n.host == nil {
		return nil
	}
	return n.host.Check(next, keys)
}
