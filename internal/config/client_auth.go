package config

import (
	"fmt"
	"slices"
	"strings"
)

const clientAuthKey = "ssl.client.auth"

// requiresCertificates returns the listener, as it is spelled in the key, whose clients a config requires to have a
// certificate.
func requiresCertificates(key, value string) (listener string, ok bool) {
	base, _ := listenerBase(key)
	listener = strings.TrimSuffix(strings.TrimPrefix(key, listenerPrefix), "."+base)
	return listener, strings.EqualFold(base, clientAuthKey) && strings.EqualFold(Trim(value), "required")
}

// CheckClientAuth returns an error if a config requires client certificates on one of the listeners, but has no effect.
func CheckClientAuth(key, value string, listeners []Listener) error {
	name, required := requiresCertificates(key, value)
	switch {
	case !required:
		return nil
	case slices.ContainsFunc(listeners, func(l Listener) bool { return strings.EqualFold(l.Name, name) && !l.UsesTLS() }):
		return needsNoCertificate(key, "the listener does not use TLS: enable TLS for it, or remove the config")
	case key != strings.ToLower(key):
		return needsNoCertificate(key, "the listener's name must be in lower case: write "+strings.ToLower(key))
	}
	return nil
}

func needsNoCertificate(key, reason string) error {
	return fmt.Errorf("%s is required, but clients would need no certificate, because %s", key, reason)
}

// IneffectiveClientAuth returns the key and the error of a config that is meant to require client certificates on one
// of this node's listeners or on its admin port, but does not.
func (n *Node) IneffectiveClientAuth() (key string, err error) {
	listeners := n.broker.Listeners
	if n.broker.AdminListener != "" && n.RemoteListener(AdminListenerName).Protocol == "" {
		admin := Listener{Name: AdminListenerName, Protocol: plaintext}
		if n.broker.AdminTLS {
			admin.Protocol = "SASL_SSL" // it ignores ssl.client.auth without the prefix too
		}
		listeners = append(slices.Clone(listeners), admin)
	}
	for _, key := range SecurityKeys(n.effective) {
		name, required := requiresCertificates(key, n.effective[key])
		for _, l := range listeners {
			switch {
			case !required || n.verifiesClients(l):
			case strings.EqualFold(name, l.Name):
				return key, CheckClientAuth(key, n.effective[key], listeners)
			case l.UsesTLS() && n.isMisspelled(name, l.Name):
				return key, needsNoCertificate(key, "no listener has that name: write "+
					n.OfListener(l.Name).OwnKey(clientAuthKey)+", or add the listener to "+protocolsKey)
			}
		}
	}
	return "", nil
}

func (n *Node) verifiesClients(l Listener) bool {
	own := n.OfListener(l.Name)
	mode, _ := own.Raw(clientAuthKey)
	return l.UsesTLS() && (!l.UsesSASL() || own.Own(clientAuthKey)) && strings.EqualFold(Trim(mode), "required")
}

// isMisspelled reports whether a name resembles that of a listener. A file that nodes share may name the listeners of
// the others, but those have a protocol.
func (n *Node) isMisspelled(name, listener string) bool {
	return n.RemoteListener(name).Protocol == "" && !strings.EqualFold(name, AdminListenerName) &&
		Closest(name, []string{listener}) != ""
}

// checkNewClientAuth rejects a change that adds an ineffective requirement of client certificates. One that is stored
// already must not block other changes. keys lists the keys in the request.
func (n *Node) checkNewClientAuth(next *Node, keys []string) error {
	key, err := next.IneffectiveClientAuth()
	if stored, _ := n.IneffectiveClientAuth(); stored != "" && !slices.Contains(keys, key) {
		return nil
	}
	return err
}

// WaivesListeners reports whether the operator has accepted the loss of the listeners' protections, as --listen needs.
func (n *Node) WaivesListeners() bool { return slices.Contains(n.list(withoutGuardsKey), listenersKey) }
