package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// ListenerSettings looks up the security settings of a listener. Its methods take a key without prefixes and return the
// first of these that is set, or else the default:
//
//	listener.name.LISTENER.MECHANISM.KEY (after OfMechanism)
//	listener.name.LISTENER.KEY
//	KEY
type ListenerSettings struct {
	node     *Node
	prefixes []string // the longest first
}

// OfListener returns the settings of the listener with that name.
func (n *Node) OfListener(name string) ListenerSettings {
	return ListenerSettings{n, []string{listenerPrefix + strings.ToLower(name) + "."}}
}

// OfMechanism returns the settings of one SASL mechanism of the listener.
func (s ListenerSettings) OfMechanism(name string) ListenerSettings {
	listener := s.prefixes[len(s.prefixes)-1]
	return ListenerSettings{s.node, []string{listener + strings.ToLower(name) + ".", listener}}
}

// Key returns the full name of the key that supplies the value.
func (s ListenerSettings) Key(key string) string {
	for _, prefix := range s.prefixes {
		if _, set := s.node.effective[prefix+key]; set {
			return prefix + key
		}
	}
	return key
}

// OwnKey returns the key with the longest prefix.
func (s ListenerSettings) OwnKey(key string) string { return s.prefixes[0] + key }

// Own reports whether the key is set with the longest prefix.
func (s ListenerSettings) Own(key string) bool { return s.Key(key) == s.OwnKey(key) }

// IsSet reports whether the key is set, with or without a prefix.
func (s ListenerSettings) IsSet(key string) bool {
	_, set := s.node.effective[s.Key(key)]
	return set
}

// Raw returns the unparsed text, which may be a secret, and whether the key is set.
func (s ListenerSettings) Raw(key string) (text string, set bool) {
	text, set = s.node.effective[s.Key(key)]
	return text, set
}

// Text returns a string or a class name. Null is "".
func (s ListenerSettings) Text(key string) string { return s.value(key).s }

// List returns a list, which must not be changed.
func (s ListenerSettings) List(key string) []string { return s.value(key).list }

// Long returns an integer of any size.
func (s ListenerSettings) Long(key string) int64 { return s.value(key).i }

// Bool returns a boolean.
func (s ListenerSettings) Bool(key string) bool { return s.value(key).b }

// Millis returns a time that is given in milliseconds.
func (s ListenerSettings) Millis(key string) time.Duration {
	return clampedDuration(s.Long(key), time.Millisecond)
}

// Secret returns a password, a key or a JAAS config.
func (s ListenerSettings) Secret(key string) Secret { return newSecret(s.value(key).s) }

func (s ListenerSettings) value(key string) value {
	name := s.Key(key)
	if name == key {
		return s.node.values[key]
	}
	v, _ := brokerDefinition(key).parse(s.node.effective[name]) // validated by checkListenerSettings
	return v
}

// SecurityKeys returns the keys of props that configure TLS or SASL, sorted.
func SecurityKeys(props map[string]string) []string {
	return filter(slices.Sorted(maps.Keys(props)), func(name string) bool {
		base, _ := listenerBase(name) // the listener itself may be named ssl or sasl
		base = cmp.Or(base, name)
		return strings.Contains(base, "ssl.") || strings.Contains(base, "sasl.") || strings.HasSuffix(base, ".reauth.ms") ||
			name == protocolsKey
	})
}

// checkListenerSettings validates the per-listener overrides of the TLS and SASL listeners.
func (n *Node) checkListenerSettings() error {
	for _, l := range n.broker.Listeners {
		if l.Protocol == plaintext {
			continue
		}
		prefix := n.OfListener(l.Name).prefixes[0]
		for _, name := range slices.Sorted(maps.Keys(n.effective)) {
			key, ok := strings.CutPrefix(name, prefix)
			if def := mechanismDefinition(key); ok && def != nil {
				if _, err := def.value(map[string]string{def.Name: n.effective[name]}); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// mechanismDefinition finds the definition of a key that may begin with the name of a SASL mechanism.
func mechanismDefinition(key string) *Definition {
	if def := brokerDefinition(key); def != nil {
		return def
	}
	_, bare, _ := strings.Cut(key, ".")
	return brokerDefinition(bare)
}

// isMechanismKey reports whether name is a SASL key with both a listener prefix and a mechanism prefix.
func isMechanismKey(name string) bool {
	base, _ := listenerBase(name)
	def := mechanismDefinition(base)
	return def != nil && (strings.HasPrefix(def.Name, "sasl.") || def.Name == "tidemark.oauth.unsecured")
}

// isClientLoginKey recognizes the key that Kafka defines only for clients, but also applies to a broker's own login.
func isClientLoginKey(name string) bool {
	const key = "sasl.oauthbearer.header.urlencode"
	base, _ := listenerBase(name)
	return name == key || base == key || base == "oauthbearer."+key
}

// checkInterBrokerLogin requires that the inter-broker listener, if it uses SASL, enables the inter-broker mechanism.
// The rule also applies to a single node, which never authenticates, so that a file that works here also works in
// Kafka.
func (n *Node) checkInterBrokerLogin() error {
	name := n.broker.InterBrokerListenerName
	usesSASL := slices.ContainsFunc(n.broker.Listeners, func(l Listener) bool { return l.Name == name && l.UsesSASL() })
	enabled := n.OfListener(name).List(MechanismsKey)
	return withKey(InterBrokerMechanismKey, require(!usesSASL || slices.Contains(enabled, n.text(InterBrokerMechanismKey)),
		"sasl.mechanism.inter.broker.protocol must be included in sasl.enabled.mechanisms when SASL is used for "+
			"inter-broker communication"))
}

// MisdirectedKeys returns the sorted TLS and SASL keys whose prefixes match no listener, or none of its mechanisms. It
// omits the keys that [Node.UnknownKeys] and [Node.IgnoredJAAS] report.
func (n *Node) MisdirectedKeys() []string {
	var prefixes []string
	for _, l := range n.broker.Listeners {
		settings := n.OfListener(l.Name)
		prefixes = append(prefixes, settings.OwnKey(""))
		for _, mechanism := range settings.List(MechanismsKey) {
			prefixes = append(prefixes, settings.OfMechanism(mechanism).OwnKey(""))
		}
	}
	for _, name := range n.broker.ControllerListenerNames { // a broker connects to these as a client
		prefixes = append(prefixes, n.OfListener(name).OfMechanism(n.text("sasl.mechanism.controller.protocol")).prefixes...)
	}
	return filter(SecurityKeys(n.effective), func(name string) bool {
		isRead := slices.ContainsFunc(prefixes, func(prefix string) bool {
			return exactDefinition(strings.TrimPrefix(name, prefix)) != nil
		})
		isRead = isRead || n.broker.AdminTLS && strings.HasPrefix(name, n.OfListener(AdminListenerName).OwnKey("ssl."))
		return !isRead && strings.HasPrefix(name, listenerPrefix) && (isBrokerKey(name) || isMechanismKey(name)) &&
			!strings.HasSuffix(name, JAASKey)
	})
}
