package peercheck

import (
	"context"
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/broker/listeners"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/keystore"
)

// A dry run opens no port, so the peers cannot try to connect to the node. It asks them how they would connect instead.

const describeDialer noderpc.Kind[dialerRequest, dialerResponse] = "describe-dialer"

// dialerRequest describes a listener of the checked node.
type dialerRequest struct {
	Node     int32            `json:"node"`
	Listener string           `json:"listener"`
	Address  string           `json:"address"` // as advertised
	Chains   []keystore.Chain `json:"chains"`
}

// dialerResponse describes a peer's connections to that listener. It holds no secrets.
type dialerResponse struct {
	TLS       bool             `json:"tls"`
	Rejection string           `json:"rejection"` // why the peer accepts none of the listener's chains
	Chains    []keystore.Chain `json:"chains"`    // the client certificates
	Mechanism string           `json:"mechanism"` // empty without SASL
	User      string           `json:"user"`      // the PLAIN or SCRAM user, if any
}

// Serve lets the checks of other nodes ask how this running node connects to their listeners. voterAddresses returns
// the addresses at which it may connect to a voter.
func Serve(o noderpc.Options, set *listeners.Set, voterAddresses func(id int32, advertised string) []string) {
	describeDialer.Handle(o.Mux, func(_ context.Context, q dialerRequest) (r dialerResponse, _ error) {
		var d *peer.Dialer
		addresses := []string{q.Address}
		switch q.Listener {
		case o.Controllers.Name:
			d = o.Controllers.Dialer
			addresses = voterAddresses(q.Node, q.Address)
		case o.Brokers.Name:
			d = o.Brokers.Dialer
		}
		if d == nil {
			return r, fmt.Errorf("it does not connect to listener %s", q.Listener)
		}
		if d.TLS != nil {
			r.TLS = true
			r.Chains = keystore.ChainsOf(d.TLS(""))
		}
		if err := verifyServer(d, q.Chains, addresses...); err != nil {
			r.Rejection = err.Error()
		}
		if d.SASL != nil {
			r.Mechanism = d.SASL.Name()
			r.User = set.LoginUser(q.Listener, d.SASL.Name())
		}
		return r, nil
	})
}

func chainsOf(l *listeners.Listener) []keystore.Chain {
	if stores := l.Stores(); stores != nil {
		return stores.Chains()
	}
	return nil
}

// verifyServer returns an error if a dialer would reject every chain at every address.
func verifyServer(d *peer.Dialer, chains []keystore.Chain, addresses ...string) (err error) {
	if d.TLS == nil {
		return nil
	}
	for _, address := range addresses {
		host, _, _ := net.SplitHostPort(address)
		if err = keystore.VerifyAny(d.TLS(host), chains); err == nil {
			break
		}
	}
	return err
}

// askPeer returns nil if a peer runs Kafka, or connects to another listener.
func (c *checker) askPeer(ctx context.Context, conn *peer.Conn, p *probe, about channel) *dialerResponse {
	l, _ := c.ownListener(about)
	if l == nil || p.id == c.self || p.clusterID == "" {
		return nil
	}
	mux := noderpc.NewMux(c.self)
	mux.Connect(connTransport{conn, p, int32(c.Timeout.Milliseconds())})
	response, err := describeDialer.Call(ctx, mux, p.id,
		dialerRequest{Node: c.self, Listener: l.Name, Address: l.Advertised.Address(), Chains: chainsOf(l)})
	if err != nil {
		return nil
	}
	return &response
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
