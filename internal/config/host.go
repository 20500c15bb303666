package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"

	"tidemark/internal/config/provider"
)

// Host gives dynamic configs access to a running broker and its machine.
type Host struct {
	// System supplies the values for config.providers.
	System provider.System
	// Check rejects a dynamic change that the broker could not apply. keys lists the keys in the request.
	Check func(next *Node, keys []string) error
}

// WithHost returns a copy of n for a running broker. Without a host, placeholders in dynamic configs stay as they are.
func (n *Node) WithHost(host Host) *Node {
	next := *n
	next.host = &host
	return &next
}

// mergeDynamic returns the static configs with the dynamic ones on top. It omits the keys whose placeholders
// cannot be filled in, and returns their errors.
func (n *Node) mergeDynamic(cluster, broker map[string]string) (effective map[string]string, failed map[string]error) {
	failed = map[string]error{}
	declared := map[string]string{}
	maps.Copy(declared, cluster)
	maps.Copy(declared, broker)
	effective = n.static
	fill := n.placeholderFiller(declared)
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

// placeholderFiller returns the function that resolves config provider placeholders in dynamic configs.
//
// Kafka lets a client declare providers, which allows it to read any variable or file through DescribeConfigs. In
// Tidemark, such providers cannot override the static ones and their allowlists, and they resolve only secrets, which
// are never returned.
func (n *Node) placeholderFiller(dynamic map[string]string) func(key, text string) (string, error) {
	if n.host == nil {
		return func(_, text string) (string, error) { return text, nil }
	}
	if n.static[provider.Key] != "" {
		providers, _ := provider.New(n.static, n.host.System) // validated at startup
		return onlySettings(providers.Fill)
	}
	providers, unsupported := provider.New(dynamic, n.host.System)
	return onlySettings(func(key, text string) (string, error) {
		if def := settingDefinition(key); def.Type != Password {
			return new(provider.Set).Fill(key, text)
		}
		value, err := providers.Fill(key, text)
		return value, cmp.Or(unsupported, err)
	})
}

// onlySettings restricts fill to the keys that a broker reads. Tools store their own data under other keys.
func onlySettings(fill func(key, text string) (string, error)) func(key, text string) (string, error) {
	return func(key, text string) (string, error) {
		if settingDefinition(key) == nil {
			return text, nil
		}
		return fill(key, text)
	}
}

// settingDefinition finds the definition of a key that may have the prefixes of a listener and a SASL mechanism.
func settingDefinition(name string) *Definition {
	if base, ok := listenerBase(name); ok {
		return mechanismDefinition(base)
	}
	return brokerDefinition(name)
}

// CheckPlaceholders returns an error if a stored TLS or SASL config of a listener has a placeholder that cannot be
// filled in. The listener must not start with the static value instead, which the stored one was meant to replace.
func (s ListenerSettings) CheckPlaceholders() error {
	for _, name := range SecurityKeys(override(s.node.dynamicDefault, s.node.dynamicBroker)) {
		applies := strings.HasPrefix(name, s.OwnKey("")) || !strings.HasPrefix(name, listenerPrefix)
		if err := s.node.unused[name]; applies && err != nil && !errors.Is(err, ErrIgnored) {
			return fmt.Errorf("stored dynamic config: %w\nto delete it, use kafka-configs with --bootstrap-controller, "+
				"or start a single node with --listen 127.0.0.1:9092 first", err)
		}
	}
	return nil
}

// checkWithHost checks that the running broker can apply a change. keys lists the keys in the request.
func (n *Node) checkWithHost(next *Node, keys []string) error {
	if n.host == nil {
		return nil
	}
	return n.host.Check(next, keys)
}
