package why

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/serve/incident"
)

// These rules compare the listeners of the brokers with each other and with their certificates.

// endpoint returns the address that clients of a listener get for a broker.
func (n *node) endpoint(listener string) (metadata.Endpoint, bool) {
	if n == nil || n.Broker == nil || n.Broker.Fenced {
		return metadata.Endpoint{}, false
	}
	return n.Broker.Endpoint(listener)
}

func (n *node) hasClients(listener string) bool { return len(n.ClientHosts.ByListener[listener]) > 0 }

// localOnly reports whether a listener is reserved for tools on the broker's machine, unlike its other listeners.
func (n *node) localOnly(listener string) bool {
	return n.Sockets[listener].Addr().IsLoopback() && slices.ContainsFunc(n.Broker.Endpoints,
		func(e metadata.Endpoint) bool { return !n.Sockets[e.Name].Addr().IsLoopback() })
}

// eachEndpoint applies a check to the listeners of the unfenced brokers.
func eachEndpoint(check func(*clusterState, *node, metadata.Endpoint) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for _, n := range cs.nodes {
			if n.Broker == nil || n.Broker.Fenced {
				continue
			}
			for _, e := range n.Broker.Endpoints {
				add(check(cs, n, e).forCluster())
			}
		}
	}
}

func (f *Finding) forNodes(ids ...int32) *Finding {
	f.Nodes = ids
	return f
}

// brokersWhere returns the unfenced brokers whose endpoint for a listener matches. A missing endpoint is zero.
func (cs *clusterState) brokersWhere(listener string, matches func(metadata.Endpoint) bool) (ids []int32) {
	for _, n := range cs.nodes {
		if e, _ := n.endpoint(listener); n.Broker != nil && !n.Broker.Fenced && matches(e) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

func (cs *clusterState) brokersAt(e metadata.Endpoint) []int32 {
	return cs.brokersWhere(e.Name, func(other metadata.Endpoint) bool { return other.Address() == e.Address() })
}

func sharedAddress(cs *clusterState, n *node, e metadata.Endpoint) *Finding {
	ids := cs.brokersAt(e)
	if len(ids) < 2 || ids[0] != n.ID {
		return nil
	}
	return newFinding(warnIf(!n.localOnly(e.Name)), "The brokers %v all advertise %s for listener %s, so clients cannot "+
		"choose the broker that leads a partition.", ids, e.Address(), e.Name).
		advise("Give each broker its own host or port in advertised.listeners, and restart it. A shared address, such " +
			"as that of a load balancer, works only in bootstrap.servers.").forNodes(ids...)
}

func inconsistentListener(cs *clusterState, n *node, e metadata.Endpoint) *Finding {
	having := cs.brokersWhere(e.Name, func(other metadata.Endpoint) bool { return other.Name != "" })
	if len(having) == 0 || having[0] != n.ID {
		return nil
	}
	if ids := cs.brokersWhere(e.Name, func(other metadata.Endpoint) bool { return other.Name == "" }); len(ids) > 0 {
		return newFinding(warnIf(!n.localOnly(e.Name)), "Listener %s exists on the brokers %v, but not on %v. Its clients "+
			"cannot use the partitions and coordinators there.", e.Name, having, ids).
			advise("Add %s to listeners and advertised.listeners on every broker, and restart them.", e.Name).forNodes(ids...)
	}
	ids := cs.brokersWhere(e.Name, func(o metadata.Endpoint) bool { return o.SecurityProtocol != e.SecurityProtocol })
	if len(ids) == 0 {
		return nil
	}
	return newFinding(Warning, "Listener %s has a different security protocol on the brokers %v than on broker %d, so no "+
		"client can use them all.", e.Name, ids, n.ID).
		advise("Use the same listener.security.protocol.map on every broker, and restart them.").forNodes(ids...)
}

// portOwner returns the other listener that is bound to the port of an endpoint, or "".
func (n *node) portOwner(e metadata.Endpoint) string {
	for _, name := range slices.Sorted(maps.Keys(n.Sockets)) {
		if n.Sockets[name].Port() == e.Port && n.Sockets[e.Name].Port() != e.Port {
			return name
		}
	}
	return ""
}

// portOfOtherListener reports a listener that advertises the port of another listener of the same broker. That can be
// correct behind a port mapping. Unless a mapping can be ruled out, the finding is therefore only a note, and is
// omitted if the listener has clients.
func portOfOtherListener(cs *clusterState, n *node, e metadata.Endpoint) *Finding {
	owner := n.portOwner(e)
	other, _ := n.endpoint(owner)
	socket := n.Sockets[owner].Addr().Unmap()
	swapped := other.Port == n.Sockets[e.Name].Port() && !n.hasClients(e.Name)
	certain := other.Address() == e.Address() || swapped || n.unmapped[e.Name] || socket.String() == e.Host ||
		socket.IsLoopback() && e.Host == "localhost"
	// advertisedController covers the controller listeners.
	ofController := slices.ContainsFunc(cs.controllerEndpoints(n),
		func(c metadata.Endpoint) bool { return c.Name == owner })
	if owner == "" || !certain && n.hasClients(e.Name) || ofController {
		return nil
	}
	return newFinding(warnIf(certain), "Broker %d advertises %s for listener %s, but that port belongs to listener %s. "+
		"Without a port mapping, clients get the protocol and the addresses of that listener.", n.ID, e.Address(), e.Name,
		owner).advise("Use port %d for %s in advertised.listeners, and restart the broker.", n.Sockets[e.Name].Port(),
		e.Name).forNodes(n.ID)
}

// certificateName reports an advertised host that is missing from the listener's certificate. The finding is only a
// note if the listener has clients and no handshake has failed, because they evidently do not verify host names.
func certificateName(_ *clusterState, n *node, e metadata.Endpoint) *Finding {
	names := n.CertificateMismatches[e.Name]
	if names == "" {
		return nil
	}
	evidence := n.failedHandshake(e.Name)
	finding := newFinding(warnIf(evidence != "" || !n.hasClients(e.Name)),
		"Broker %d advertises the host %s for listener %s, "+
			"but its certificate is valid for %s. Clients that verify host names reject it.%s", n.ID, e.Host, e.Name, names,
		evidence).advise("Add %s to the certificate's subject alternative names, or use one of its names in "+
		"advertised.listeners and restart the broker.", e.Host).forNodes(n.ID)
	finding.prominent = true
	return finding
}

// failedHandshake returns a sentence to append if a TLS handshake has failed on a listener, or "".
func (n *node) failedHandshake(listener string) string {
	for _, in := range slices.Backward(n.Incidents) {
		if in.Reason == incident.Handshake && in.Listener == listener {
			return fmt.Sprintf(" The TLS handshake of a client at %s has failed.", in.Host)
		}
	}
	return ""
}

// expiredCertificate reports an expired certificate. The finding is only a warning until a handshake fails, because
// open connections keep working.
func expiredCertificate(cs *clusterState, n *node, e metadata.Endpoint) *Finding {
	expiresMs, known := n.CertificateExpiries[e.Name]
	if !known || expiresMs >= cs.nowMs {
		return nil
	}
	evidence := n.failedHandshake(e.Name)
	return newFinding(errorIf(evidence != ""), "A certificate in the chain of broker %d for listener %s expired %s ago.%s",
		n.ID, e.Name, numFmt.Span(cs.nowMs-expiresMs), evidence).
		advise("Renew it and replace the keystore file, which the broker reloads within a minute.").forNodes(n.ID)
}

// rejectedStores reports a keystore or truststore that a node has not reloaded. Clients are not affected until the
// previous certificate expires or the node restarts.
func rejectedStores(_ *clusterState, n *node) *Finding {
	listeners := slices.Sorted(maps.Keys(n.RejectedStores))
	if len(listeners) == 0 {
		return nil
	}
	// The listeners that only share a rejected file repeat the reason, with a prefix.
	reasons := slices.Sorted(maps.Values(n.RejectedStores))
	reason := slices.MinFunc(reasons, func(a, b string) int { return len(a) - len(b) })
	return newFinding(Warning, "Node %d keeps the previous keystore and truststore for %s, because it cannot use the "+
		"changed ones: %s.", n.ID, strings.Join(listeners, ", "), strings.TrimSuffix(reason, ".")).
		advise("Correct the node's ssl.keystore.location or ssl.truststore.location, which it reloads within a minute. " +
			"Do that before you restart the node, because a restart loads the files as they are.")
}
