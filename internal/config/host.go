package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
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

// ResolveStatic fills in the placeholders of a broker's static configs. Keys that it does not read, such as those of
// Kafka's plugins, may keep theirs.
func ResolveStatic(props map[string]string, system provider.System) (map[string]string, error) {
	prefixes := []string{listenerPrefix, provider.Key, "tidemark.",
		cmp.Or(Trim(props[storePrefixKey]), defaultStorePrefix),
		cmp.Or(Trim(props[metadataPrefixKey]), brokerDefinition(metadataPrefixKey).Default)}
	return provider.ResolveAll(props, system, func(key string) bool {
		return IsSetting(key) || isClientLoginKey(key) ||
			slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	})
}

// settingDefinition finds the definition of a key that may have the prefixes of a listener and a SASL mechanism.
func settingDefinition(name string) *Definition {
	if base, ok := listenerBase(name); ok {
		return mechanismDefinition(base)
	}
	return brokerDefinition(name)
}

// StoredKeys returns the TLS and SASL keys among the stored dynamic configs that are meant for a listener, sorted.
func (s ListenerSettings) StoredKeys() []string {
	return filter(SecurityKeys(override(s.node.dynamicDefault, s.node.dynamicBroker)), func(name string) bool {
		return strings.HasPrefix(strings.ToLower(name), s.OwnKey("")) || !strings.HasPrefix(name, listenerPrefix)
	})
}

// CheckPlaceholders returns the key and the error of a stored TLS or SASL config of a listener whose placeholder cannot
// be filled in. Clients must not get the static value instead, which the stored one was meant to replace.
func (s ListenerSettings) CheckPlaceholders() (key string, err error) {
	for _, name := range s.StoredKeys() {
		if err := s.node.unused[name]; err != nil && !errors.Is(err, ErrIgnored) {
			return name, err
		}
	}
	return "", nil
}

// IsStored reports whether a key is among the stored dynamic configs.
func (n *Node) IsStored(key string) bool {
	_, isDefault := n.dynamicDefault[key]
	_, isOwn := n.dynamicBroker[key]
	return isDefault || isOwn
}

// DeleteArguments returns the arguments with which kafka-configs deletes stored dynamic configs of this node. If only
// some of them are cluster-wide defaults, it leaves those out.
func (n *Node) DeleteArguments(keys []string) string {
	entity := "--entity-default"
	if own := filter(keys, func(key string) bool { _, set := n.dynamicBroker[key]; return set }); own != nil {
		entity, keys = fmt.Sprint("--entity-name ", n.broker.NodeID), own
	}
	return "--alter --entity-type brokers " + entity + " --delete-config " + strings.Join(keys, ",")
}

// checkWithHost checks that the running broker can apply a change. keys lists the keys in the request.
func (n *Node) checkWithHost(next *Node, keys []string) error {
	if n.host == nil {
		return nil
	}
	return cmp.Or(n.checkNewClientAuth(next, keys), n.host.Check(next, keys))
}
