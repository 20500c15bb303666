package peercheck

import (
	"fmt"
	"slices"

	"tidemark/internal/broker/listeners"
	"tidemark/internal/human"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/sasl"
)

// This file decides whether the peers could connect to the node, from what they have reported.

// controllerClients returns the peers that connect to the node's controller listener: the other controllers, and the
// brokers that have reported how they do. A combined node reports that on its inter-broker listener.
func (c *checker) controllerClients(controllers, brokers []probe) []probe {
	clients := slices.Clone(controllers)
	for _, b := range brokers {
		if b.controllerInbound == nil {
			continue
		}
		if i := slices.IndexFunc(clients, func(p probe) bool { return p.id == b.id }); i >= 0 {
			clients[i].inbound = b.controllerInbound
		} else {
			clients = append(clients, probe{target: target{channel: c.controllerChannel(), name: b.name, id: b.id},
				inbound: b.controllerInbound})
		}
	}
	return clients
}

// checkUnaskedBrokers covers the brokers that have not reported how they connect to the node's controller listener. It
// returns a probe with a warning if that listener changes its security protocol.
func (c *checker) checkUnaskedBrokers(clients []probe) []probe {
	var unasked []string
	for b := range c.Image.Brokers() {
		if b.ID != c.self && !slices.ContainsFunc(clients, func(p probe) bool { return p.id == b.ID && p.inbound != nil }) {
			unasked = append(unasked, fmt.Sprint("broker ", b.ID))
		}
	}
	l, own := c.ownListener(c.controllerChannel())
	if l == nil || len(unasked) == 0 {
		return nil
	}
	if l.TLS != nil || l.SASL != nil || c.ACLs != nil {
		c.Skip("whether "+human.List(unasked)+" can connect to listener "+l.Name,
			"this node could not ask for the truststore and the credentials that are configured there")
	}
	changes := func(e metadata.Endpoint) bool {
		return e.Name == l.Name && e.SecurityProtocol != l.Advertised.SecurityProtocol
	}
	if registered := c.Image.Controller(c.self); registered == nil || !slices.ContainsFunc(registered.Endpoints, changes) {
		return nil
	}
	return []probe{{target: own, inconclusive: true, failure: failf(WrongProtocol,
		"listener %s changes its security protocol, so %s must change it too.", l.Name, human.List(unasked))}}
}

// principalOn returns the principal that a peer would have on the node's listener, if it has reported enough.
func (p probe) principalOn(l *listeners.Listener) (_ auth.Principal, known bool) {
	switch {
	case p.inbound == nil:
		return auth.Principal{}, false
	case l.SASL == nil && (l.TLS == nil || l.Stores().CheckClient(p.inbound.Chains) != nil):
		return auth.Anonymous, true
	case l.SASL != nil:
		return auth.Principal{Type: auth.Anonymous.Type, Name: p.inbound.User}, p.inbound.User != ""
	case len(p.inbound.Chains) != 1:
		return auth.Principal{}, false
	}
	return principalOf(l, p.inbound.Chains[0][0])
}

// checkConnection returns the first step at which the connection of a peer to the node's listener would fail.
func (p probe) checkConnection(l *listeners.Listener) *Failure {
	r := p.inbound
	switch {
	case r == nil:
		return nil
	case r.TLS != (l.TLS != nil), (r.Mechanism != "") != (l.SASL != nil):
		return failf(WrongProtocol, "%s connects to listener %s with another security protocol.", p.name, l.Name)
	case r.Rejection != "":
		return failf(NotTrustedByPeer, "%s would not connect to listener %s: %s.", p.name, l.Name, r.Rejection)
	case r.TLS && l.Stores().RequiresCertificate():
		if err := l.Stores().CheckClient(r.Chains); err != nil {
			return failf(PeerCertificate, "listener %s would reject %s: %v.", l.Name, p.name, err)
		}
	}
	if r.Mechanism != "" && l.Mechanism(r.Mechanism) == nil {
		return failf(PeerMechanism, "listener %s does not enable %s, which %s uses.", l.Name, r.Mechanism, p.name)
	}
	if r.User != "" && sasl.LacksPlainUser(l.Mechanism(r.Mechanism), r.User) {
		return failf(PeerUser, "listener %s has no PLAIN user %s, as which %s logs in.", l.Name, r.User, p.name)
	}
	return nil
}

// checkInbound returns the first reason for which a peer, according to its response, could not use the node's listener.
func (c *checker) checkInbound(l *listeners.Listener, peers []probe) *Failure {
	for _, p := range peers {
		if failure := p.checkConnection(l); failure != nil {
			return failure
		}
	}
	if c.ACLs == nil || !c.UpToDate {
		return nil
	}
	authorizer := c.newAuthorizer()
	for _, p := range peers {
		if principal, known := p.principalOn(l); known && !mayUseClusterAction(authorizer, principal) {
			cause := NotAuthorized
			if principal == auth.Anonymous {
				cause = NotAuthenticated
			}
			return failf(cause, "%s, which %s needs.", describeDenial(l.Name, principal), p.name)
		}
	}
	return nil
}
