package peercheck

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/broker/listeners"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/human"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
)

// A dry run opens no port, so the peers cannot try to connect to the node. It asks them how they would connect instead.

const describeDialer noderpc.Kind[dialerRequest, dialerResponse] = "describe-dialer"

// dialerRequest describes a listener of the checked node.
type dialerRequest struct {
	Listener string     `json:"listener"`
	Host     string     `json:"host"`
	Chains   [][][]byte `json:"chains"` // one chain of DER certificates for each key
}

// dialerResponse describes a peer's connections to that listener. It holds no secrets.
type dialerResponse struct {
	Rejection   string `json:"rejection"`   // why the peer accepts none of the chains
	User        string `json:"user"`        // the PLAIN or SCRAM user, if any
	Certificate []byte `json:"certificate"` // the client certificate, if the peer has exactly one
}

// Serve lets the checks of other nodes ask how this running node connects to the given listeners.
func Serve(mux *noderpc.Mux, set *listeners.Set, used ...noderpc.Listener) {
	describeDialer.Handle(mux, func(_ context.Context, q dialerRequest) (r dialerResponse, _ error) {
		i := slices.IndexFunc(used, func(l noderpc.Listener) bool { return l.Name == q.Listener && l.Dialer != nil })
		if i < 0 {
			return r, fmt.Errorf("it does not connect to listener %s", q.Listener)
		}
		d := used[i].Dialer
		if err := q.verify(d); err != nil {
			r.Rejection = err.Error()
		}
		if d.SASL != nil {
			r.User = set.LoginUser(q.Listener, d.SASL.Name())
		} else if chains := chainsOf(d); len(chains) == 1 {
			r.Certificate = chains[0][0]
		}
		return r, nil
	})
}

func chainsOf(d *peer.Dialer) (chains [][][]byte) {
	if d.TLS != nil {
		for _, c := range d.TLS("").Certificates {
			chains = append(chains, c.Certificate)
		}
	}
	return chains
}

// newDialerRequest takes the certificates from the dialer, which has the same keystore as the node's own listener.
func newDialerRequest(own target) dialerRequest {
	host, _, _ := net.SplitHostPort(own.address)
	return dialerRequest{Listener: own.listener, Host: host, Chains: chainsOf(own.dialer)}
}

// verify returns an error if a dialer would reject every certificate of the listener.
func (q dialerRequest) verify(d *peer.Dialer) (err error) {
	if d.TLS == nil {
		return nil
	}
	for _, encoded := range q.Chains {
		chain, parseErr := x509.ParseCertificates(slices.Concat(encoded...))
		if parseErr != nil || len(chain) == 0 {
			err = errors.New("the certificate chain is malformed")
		} else if err = d.TLS(q.Host).VerifyConnection(tls.ConnectionState{PeerCertificates: chain}); err == nil {
			break
		}
	}
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return rejected.Err
	}
	return err
}

// askPeer returns nil if a peer runs Kafka or an older release, or connects to another listener.
func (c *checker) askPeer(ctx context.Context, conn *peer.Conn, p *probe, about channel) *dialerResponse {
	l, own := c.ownListener(about)
	if l == nil || p.id == c.self || p.clusterID == "" || own.dialer.TLS == nil && own.dialer.SASL == nil {
		return nil
	}
	mux := noderpc.NewMux(c.self)
	mux.Connect(connTransport{conn, p, int32(c.Timeout.Milliseconds())})
	response, err := describeDialer.Call(ctx, mux, p.id, newDialerRequest(own))
	if err != nil {
		return nil
	}
	return &response
}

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

// skipUnaskedBrokers names the brokers that may be unable to use the node's controller listener, if that is secured.
func (c *checker) skipUnaskedBrokers(clients []probe) {
	l, _ := c.ownListener(c.controllerChannel())
	if l == nil || l.TLS == nil && l.SASL == nil {
		return
	}
	var unasked []string
	for b := range c.Image.Brokers() {
		if b.ID != c.self && !slices.ContainsFunc(clients, func(p probe) bool { return p.id == b.ID && p.inbound != nil }) {
			unasked = append(unasked, fmt.Sprint("broker ", b.ID))
		}
	}
	if len(unasked) > 0 {
		c.Skip("whether "+human.List(unasked)+" can connect to listener "+l.Name,
			"this node could not ask for the truststore and the principal that are configured there")
	}
}

// connTransport is a [noderpc.Transport] that uses the connection of a probe.
type connTransport struct {
	conn      *peer.Conn
	to        *probe
	timeoutMs int32
}

func (t connTransport) RoundTrip(ctx context.Context, node int32, kind string, body []byte) ([]byte, error) {
	send := t.conn.Request
	if !t.to.toController { // only controllers advertise the request
		send = t.conn.RequestPinned
	}
	response, err := send(ctx, &protocol.NodeRPCRequest{ClusterID: t.to.clusterID, From: unknownID, To: node,
		Step: protocol.NodeRPCCall, Payload: protocol.Payload{Kind: kind, Body: body, TimeoutMs: t.timeoutMs}})
	if err != nil {
		return nil, err
	}
	payload := response.(*protocol.NodeRPCResponse).Payload
	return payload.Body, kerr.ErrorForCode(payload.ErrorCode)
}

// principalOn returns the principal that a peer would have on the node's listener, if it has reported enough.
func (p probe) principalOn(l *listeners.Listener) (_ auth.Principal, known bool) {
	switch {
	case p.inbound == nil:
		return auth.Principal{}, false
	case l.SASL != nil:
		return auth.Principal{Type: auth.Anonymous.Type, Name: p.inbound.User}, p.inbound.User != ""
	}
	return p.principalOf(l, p.inbound.Certificate)
}

// checkInbound returns the first reason for which a peer, according to its response, could not use the node's listener.
func (c *checker) checkInbound(l *listeners.Listener, peers []probe) *Failure {
	for _, p := range peers {
		if p.inbound != nil && p.inbound.Rejection != "" {
			return failf(NotTrustedByPeer, "%s would not connect to listener %s: %s.", p.name, l.Name, p.inbound.Rejection)
		}
	}
	if c.ACLs == nil || !c.UpToDate {
		return nil
	}
	authorizer := c.newAuthorizer()
	for _, p := range peers {
		if principal, known := p.principalOn(l); known && !mayUseClusterAction(authorizer, principal) {
			return failf(NotAuthorized, "%s, which %s needs.", describeDenial(l.Name, principal), p.name)
		}
	}
	return nil
}
