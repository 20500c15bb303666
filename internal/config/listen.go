package config

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
)

const plaintext = "PLAINTEXT"

// ClientListeners returns the listeners that a broker opens, which are the PLAINTEXT listeners for clients.
func (b *Broker) ClientListeners() []Listener { return b.clientListeners(true) }

func (b *Broker) clientListeners(plain bool) []Listener {
	return slices.DeleteFunc(slices.Clone(b.Listeners), func(l Listener) bool {
		return (l.Protocol == plaintext) != plain || slices.Contains(b.ControllerListenerNames, l.Name)
	})
}

// closedListeners names the listeners for clients that ask for encryption or a login, which is not supported.
func (b *Broker) closedListeners() string {
	var names []string
	for _, l := range b.clientListeners(false) {
		names = append(names, l.Name+" ("+l.Protocol+")")
	}
	return strings.Join(names, ", ")
}

// UsesTLS reports whether the listener encrypts its connections.
func (l Listener) UsesTLS() bool { return strings.HasSuffix(l.Protocol, "SSL") }

// UsesSASL reports whether the listener's clients have to log in.
func (l Listener) UsesSASL() bool { return strings.HasPrefix(l.Protocol, "SASL_") }

// ProtocolID returns the number of the listener's security protocol in the metadata.
func (l Listener) ProtocolID() int16 { return int16(slices.Index(securityProtocols, l.Protocol)) }

// Local reports whether only this machine can reach a listener.
func (l Listener) Local() bool {
	addr, err := netip.ParseAddr(l.Host)
	return l.Host == "localhost" || err == nil && addr.Unmap().IsLoopback()
}

// ListenOn makes props listen for clients on HOST:PORT alone, without encryption and login. It returns the guards that
// the replaced listeners asked for.
func ListenOn(props map[string]string, address string) []Guard {
	replaced := []string{"advertised.listeners", "inter.broker.listener.name", interBrokerProtocolKey}
	var lost []Guard
	for _, g := range guardsOf(props) {
		if g.Key == listenersKey || slices.Contains(replaced, g.Key) {
			lost = append(lost, Guard{Key: g.Key, Lost: "clients of " + address + " neither encrypt nor log in"})
		}
	}
	controllers := splitList(strings.ToUpper(props["controller.listener.names"]))
	listeners := filter(splitList(props[listenersKey]), func(entry string) bool {
		name, _, _ := strings.Cut(strings.ToUpper(entry), "://")
		return slices.Contains(controllers, name)
	})
	props[listenersKey] = strings.Join(append(listeners, plaintext+"://"+address), ",")
	for _, key := range replaced {
		delete(props, key)
	}
	if port, every := strings.CutPrefix(address, "0.0.0.0:"); every { // 0.0.0.0 cannot be advertised; the host name can
		props["advertised.listeners"] = plaintext + "://:" + port
	}
	if protocols, set := props[protocolsKey]; set {
		props[protocolsKey] = protocols + "," + plaintext + ":" + plaintext
	}
	return lost
}

// guardsOf returns the guards that the configs of a file ask for, or nil if the configs are invalid.
func guardsOf(props map[string]string) []Guard {
	props = maps.Clone(props)
	FillStandalone(props)
	if props["node.id"] == "" && props["broker.id"] == "" {
		props["node.id"] = "1"
	}
	n, err := NewNode(props)
	if err != nil {
		return nil
	}
	return n.Guards()
}
