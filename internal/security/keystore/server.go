package keystore

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// Server holds the TLS configuration of a listener. It is immutable; [Server.Renew] returns a replacement. Each Server
// has its own session ticket keys, so a session cannot be resumed after the truststore was replaced.
type Server struct {
	*tlsMaterial
	rules []rule
}

var errNoKeyStore = errors.New("it uses TLS but has no keystore: set " + keyStoreLocation + ", or " + keyText +
	" and " + chainText)

// NewServer loads the stores of a listener.
func NewServer(settings Settings, read ReadFile, clock func() time.Time) (*Server, error) {
	if err := cmp.Or(settings.checkKeyStore(), settings.checkTrustStore()); err != nil {
		return nil, err
	}
	s := &Server{tlsMaterial: newTLSMaterial(settings, read, clock)}
	for _, step := range []func() error{s.loadKeyStore, s.chooseProtocols, s.configureClientAuth, s.loadRules} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	if len(s.identities) == 0 {
		return nil, errNoKeyStore
	}
	// Clients wait for whole responses, so small first records would only cost system calls.
	s.config.DynamicRecordSizingDisabled = true
	return s, nil
}

// configureClientAuth configures client certificate authentication.
func (s *Server) configureClientAuth() error {
	switch mode := s.settings.text(clientAuth); strings.ToLower(mode) {
	case "required":
		s.config.ClientAuth = tls.RequireAnyClientCert
	case "requested":
		s.config.ClientAuth = tls.RequestClientCert
	case "none", "":
	default:
		return fmt.Errorf("%s is %q: use required, requested or none", clientAuth, mode)
	}
	asks := s.RequestsCertificate()
	switch err := s.loadTrustStore(); {
	case errors.Is(err, errNoTrust) && !asks: // such a listener works in Kafka
		s.warn("the truststore is unusable, but the listener does not need it: %v", err)
	case err != nil:
		return err
	case s.trust == nil && asks && len(s.identities) > 0: // a missing keystore is the more basic mistake
		return fmt.Errorf("%s is set without a truststore, so the client certificates of every public CA would be "+
			"accepted: set %s to a file with your clients' CAs", clientAuth, trustStoreLocation)
	}
	s.config.ClientCAs = s.trust.acceptedCAs()
	s.config.VerifyConnection = s.verifyClient
	return nil
}

// verifyClient is the only check of a client's chain. crypto/tls checks only that the client has the key.
func (s *Server) verifyClient(state tls.ConnectionState) error {
	chain := state.PeerCertificates
	if len(chain) == 0 {
		return nil
	}
	if err := s.trust.verify(chain, asClient, s.clock()); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// RequestsCertificate reports whether the listener asks its clients for a certificate.
func (s *Server) RequestsCertificate() bool { return s.config.ClientAuth != tls.NoClientCert }

// RequiresCertificate reports whether the listener rejects a client that [Server.CheckClient] does not accept.
func (s *Server) RequiresCertificate() bool { return s.config.ClientAuth == tls.RequireAnyClientCert }

// CheckClient returns an error unless the listener would identify a client by one of its chains.
func (s *Server) CheckClient(chains []Chain) error {
	if len(chains) == 0 || !s.RequestsCertificate() {
		return errors.New("the client sends no certificate")
	}
	return VerifyAny(s.config, chains)
}

// Chains returns the chains that the listener can present.
func (s *Server) Chains() []Chain { return ChainsOf(s.config) }

func (s *Server) loadRules() (err error) {
	text, set := s.settings(mappingRules)
	if !set {
		text = "DEFAULT"
	}
	if s.rules, err = parseRules(text); err != nil {
		return fmt.Errorf("%s: %w", mappingRules, err)
	}
	return nil
}

// FirstToExpire returns the certificate that expires first among those that the listener sends.
func (s *Server) FirstToExpire() *x509.Certificate {
	var all []*x509.Certificate
	for _, id := range s.identities {
		all = append(all, id.chain...)
	}
	return slices.MinFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// Leaves returns the listener's own certificates, one for each key.
func (s *Server) Leaves() (all []*x509.Certificate) {
	for _, id := range s.identities {
		all = append(all, id.chain[0])
	}
	return all
}

// Handshake starts TLS on a new connection. It returns the client's certificate, or nil if it presented none. With an
// error, the certificate is the one that was rejected.
func (s *Server) Handshake(ctx context.Context, plain net.Conn) (*tls.Conn, *x509.Certificate, error) {
	watched := &handshakeConn{Conn: plain}
	conn := tls.Server(watched, s.config)
	err := conn.HandshakeContext(ctx)
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		leaf := rejected.UnverifiedCertificates[0]
		return nil, leaf, errors.New(describeRejection("client", leaf, rejected.Err))
	}
	if err != nil && s.RequestsCertificate() && watched.answered.Load() && !isAborted(err) {
		return nil, nil, fmt.Errorf("the client sent no usable certificate: %w. %s", err, unusableAdvice)
	}
	if err != nil {
		return nil, nil, err
	}
	if chain := conn.ConnectionState().PeerCertificates; len(chain) > 0 {
		return conn, chain[0], nil
	}
	return conn, nil, nil
}

// unusableAdvice lists what Java accepts and crypto/tls does not. A client sends no certificate if it cannot use the
// key.
const unusableAdvice = "If it has one with an RSASSA-PSS, DSA or Ed448 key, with a character such as _ in a " +
	"PrintableString, or with a number of 2^31 or more in an object identifier, reissue that certificate"

// isAborted reports whether the client or the network ended a handshake.
func isAborted(err error) bool {
	_, ofNetwork := errors.AsType[net.Error](err) // includes the client's alerts
	return ofNetwork || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, context.Canceled)
}

// handshakeConn records whether the client has replied to the server, which is when it sends its certificate. The
// errors of crypto/tls have no types that show how far a handshake got.
type handshakeConn struct {
	net.Conn
	asked    atomic.Bool // the server has written its first messages
	answered atomic.Bool // the server has begun to read what follows them
}

func (c *handshakeConn) Write(p []byte) (int, error) {
	c.asked.Store(true)
	return c.Conn.Write(p)
}

func (c *handshakeConn) Read(p []byte) (int, error) {
	c.answered.Store(c.asked.Load())
	return c.Conn.Read(p)
}

// describeRejection describes a rejected certificate. Names are truncated, because the peer controls them.
func describeRejection(role string, leaf *x509.Certificate, reason error) string {
	return fmt.Sprintf("%s certificate %.200q from issuer %.200q was rejected: %.400s", role,
		DescribeName(leaf.Subject), DescribeName(leaf.Issuer), reason)
}

// User returns the user name for a client certificate. It fails if no mapping rule applies.
func (s *Server) User(c *x509.Certificate) (string, error) {
	name, err := distinguishedName(c.RawSubject)
	if err != nil {
		return "", err
	}
	user, err := mapName(s.rules, name)
	if err != nil {
		return "", fmt.Errorf("%s gives no user for client certificate %.200q: %w", mappingRules, name, err)
	}
	return user, nil
}
