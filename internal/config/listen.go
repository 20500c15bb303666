package config

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"tidemark/internal/kafka/metadata"
)

const plaintext = "PLAINTEXT"

// ClientListeners returns the listeners that a broker opens, which excludes the controller listeners.
func (b *Broker) ClientListeners() []Listener {
	return slices.DeleteFunc(slices.Clone(b.Listeners), func(l Listener) bool {
		return slices.Contains(b.ControllerListenerNames, l.Name)
	})
}

// UsesTLS reports whether the listener encrypts its connections.
func (l Listener) UsesTLS() bool { return strings.HasSuffix(l.Protocol, "SSL") }

// UsesSASL reports whether the listener requires SASL authentication.
func (l Listener) UsesSASL() bool { return strings.HasPrefix(l.Protocol, "SASL_") }

// ProtocolID returns the number of the listener's security protocol in the metadata.
func (l Listener) ProtocolID() int16 { return int16(slices.Index(securityProtocols, l.Protocol)) }

// RegisteredListeners returns the names and protocols of a broker's endpoints.
func RegisteredListeners(endpoints []metadata.Endpoint) (listeners []Listener) {
	for _, e := range endpoints {
		if e.SecurityProtocol >= 0 && int(e.SecurityProtocol) < len(securityProtocols) {
			listeners = append(listeners, Listener{Name: e.Name, Protocol: securityProtocols[e.SecurityProtocol]})
		}
	}
	return listeners
}

// IsLocal reports whether only this machine can reach a listener.
func (l Listener) IsLocal() bool {
	addr, err := netip.ParseAddr(l.Host)
	return l.Host == "localhost" || err == nil && addr.Unmap().IsLoopback()
}

// ListenOn replaces the client listeners in props with one at HOST:PORT, without encryption or authentication. It
// returns the protections that are lost with the replaced listeners.
func ListenOn(props map[string]string, address string) []Guard {
	controllers := SplitList(strings.ToUpper(props["controller.listener.names"]))
	protocols, _ := parsePairs(protocolsKey, strings.ToUpper(props[protocolsKey])) // NewNode reports any error
	var listeners []string
	var lost []Guard
	for _, entry := range SplitList(Trim(props[listenersKey])) {
		name, _, _ := strings.Cut(strings.ToUpper(entry), "://")
		switch l := (Listener{Protocol: cmp.Or(protocols[name], name)}); {
		case slices.Contains(controllers, name):
			listeners = append(listeners, entry)
		case l.UsesTLS() || l.UsesSASL():
			lost = []Guard{{Key: listenersKey, Lost: "clients of " + address + " use no encryption or authentication, " +
				"because --listen replaces the SSL or SASL listeners"}}
		}
	}
	props[listenersKey] = strings.Join(append(listeners, plaintext+"://"+address), ",")
	for _, key := range []string{"advertised.listeners", "inter.broker.listener.name", interBrokerProtocolKey} {
		delete(props, key)
	}
	// 0.0.0.0 cannot be advertised. An empty host advertises the machine's host name.
	if port, allInterfaces := strings.CutPrefix(address, "0.0.0.0:"); allInterfaces {
		props["advertised.listeners"] = plaintext + "://:" + port
	}
	if protocols, set := props[protocolsKey]; set {
		props[protocolsKey] = protocols + "," + plaintext + ":" + plaintext
	}
	return lost
}
