package listeners

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"tidemark/internal/cluster/peer"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/keystore"
	"tidemark/internal/security/sasl"
)

// ErrMechanismDisabled means that a listener does not offer a dialer's SASL mechanism.
var ErrMechanismDisabled = errors.New("the mechanism is not enabled")

// TryHandshake runs the TLS handshake, if there is one, between the listener and its dialer in memory. It returns the
// principal that the connection has before SASL, and logs nothing.
func (l *Listener) TryHandshake(ctx context.Context, d *peer.Dialer, host string) (protocol.Principal, error) {
	principal := protocol.Anonymous
	if l.certificates == nil || d.TLS == nil {
		return principal, nil
	}
	stores := l.Stores()
	certificate, err := handshakeInMemory(ctx, d.TLS(host), stores)
	if err == nil && certificate != nil && l.SASL == nil {
		principal.Name, err = stores.User(certificate)
	}
	return principal, err
}

// handshakeInMemory connects a client with config to a listener with stores, and returns the client's certificate.
func handshakeInMemory(ctx context.Context, config *tls.Config, stores *keystore.Server) (*x509.Certificate, error) {
	// Two pipes with a buffer between them, because one side may send an alert while the other is still writing.
	client, fromClient := net.Pipe()
	server, fromServer := net.Pipe()
	var running sync.WaitGroup
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	running.Go(func() { relay(fromServer, fromClient) })
	running.Go(func() { relay(fromClient, fromServer) })
	var clientErr error
	running.Go(func() {
		clientErr = tls.Client(client, config).HandshakeContext(ctx)
		_, _ = io.Copy(io.Discard, client)
	})
	_, certificate, err := stores.Handshake(ctx, server)
	_ = server.Close()
	running.Wait()
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](clientErr); ok {
		return nil, rejected.Err
	}
	return certificate, cmp.Or(err, clientErr)
}

func tryStores(client, server *keystore.Server) error {
	_, err := handshakeInMemory(context.Background(), client.AsClient(), server)
	return err
}

// checkMutualTrust returns an error if a node with the next stores could not work with nodes that have the current
// ones. If the current ones reject themselves, they have expired or differ from those of the other nodes, and so they
// prove nothing.
//
// Kafka's equivalent is SslFactory.SslEngineValidator.
func checkMutualTrust(current, next *keystore.Server) error {
	if conclusive := next != current && tryStores(current, current) == nil; !conclusive {
		return nil
	}
	if err := tryStores(current, next); err != nil {
		return fmt.Errorf("nodes with the previous TLS settings could not connect to this node: %w. %s", err, caAdvice)
	}
	if err := tryStores(next, current); err != nil {
		return fmt.Errorf("this node could not connect to nodes with the previous TLS settings: %w. %s", err, caAdvice)
	}
	return nil
}

// Stores returns the current TLS configuration, or nil without TLS.
func (l *Listener) Stores() *keystore.Server {
	if l.certificates == nil {
		return nil
	}
	return l.certificates.current.Load()
}

// Mechanism returns a SASL mechanism by its name, or nil if the listener does not enable it.
func (l *Listener) Mechanism(name string) sasl.Mechanism {
	if l.SASL != nil {
		for _, o := range l.SASL.Offers {
			if o.Name == name {
				return o.Mechanism
			}
		}
	}
	return nil
}

// CertificateUser returns the user for a client certificate, unless the listener uses SASL, requests no certificate,
// or has no mapping rule for it.
func (l *Listener) CertificateUser(c *x509.Certificate) (user string, ok bool) {
	if l.certificates == nil || l.SASL != nil || !l.Stores().RequestsCertificate() {
		return "", false
	}
	user, err := l.Stores().User(c)
	return user, err == nil
}

// TryLogin authenticates the dialer of a SASL listener in memory, with the SCRAM users of image. It logs nothing.
func (l *Listener) TryLogin(ctx context.Context, d *peer.Dialer, address string, image *metadata.Image,
) (user string, err error) {
	mechanism := l.Mechanism(d.SASL.Name())
	if mechanism == nil {
		return "", ErrMechanismDisabled
	}
	if scram, ok := mechanism.(*sasl.Scram); ok {
		users := scramUsers{image: func() *metadata.Image { return image }, secret: func() []byte { return nil }}
		mechanism = users.scram(scram.Mechanism)
	}
	exchange := mechanism.Start()
	session, message, err := d.SASL.Authenticate(ctx, address)
	for err == nil {
		var step sasl.Step
		if step, err = exchange.Step(message, time.Now()); err != nil || step.Done || step.Rejected != nil {
			return step.User, cmp.Or(err, step.Rejected)
		}
		_, message, err = session.Challenge(step.Response)
	}
	return "", err
}
