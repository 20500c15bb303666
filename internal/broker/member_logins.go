package broker

import (
	"context"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/cluster/peer"
	"tidemark/internal/kafka/metadata"
)

// expectPeers lets the logins get their credentials for all known nodes before a connection needs them. After a failure
// of one node, the broker turns to others that it may never have talked to, and the KDC may have failed too.
func (b *Broker) expectPeers(context.Context) error {
	b.expectAt(b.member.controllers, func(image *metadata.Image) []string {
		remote := b.remote()
		addresses := slices.AppendSeq(remote.Bootstrap, maps.Values(remote.Voters))
		for c := range image.Controllers() {
			addresses = appendAddress(addresses, c.Endpoints, remote.Listener)
		}
		return addresses
	})
	b.expectAt(b.member.brokers, func(image *metadata.Image) (addresses []string) {
		for other := range image.Brokers() {
			addresses = appendAddress(addresses, other.Endpoints, b.config().InterBrokerListenerName)
		}
		return addresses
	})
	return nil
}

func (b *Broker) expectAt(d *peer.Dialer, addresses func(*metadata.Image) []string) {
	if d == nil { // the controller is in this process
		return
	}
	if login, ok := d.SASL.(peer.Renewer); ok {
		b.quorum.Subscribe(func(_ *metadata.Delta, image *metadata.Image) { login.Expect(addresses(image)) })
	}
}

func appendAddress(addresses []string, endpoints []metadata.Endpoint, listener string) []string {
	for _, e := range endpoints {
		if strings.EqualFold(e.Name, listener) {
			addresses = append(addresses, hostPort(e))
		}
	}
	return addresses
}
