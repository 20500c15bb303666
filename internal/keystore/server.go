package keystore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Server is the TLS side of a listener. It never changes; [Server.Renew] returns its successor. Each Server has its own
// keys for session tickets, so a session cannot be resumed after its trust store was replaced.
type Server struct {
	*material
	rules []rule
}

var errNoKeyStore = errors.New("it uses TLS but has no key store: set " + keyStoreLocation + ", or " + keyText +
	" and " + chainText)

// NewServer loads the stores of a listener.
func NewServer(settings Settings, read ReadFile) (*Server, error) {
	if err := cmp.Or(settings.checkKeyStore(), settings.checkTrustStore()); err != nil {
		return nil, err
	}
	s := &Server{material: newMaterial(settings, read)}
	for _, step := range []func() error{s.loadKeyStore, s.chooseProtocols, s.chooseClients, s.loadRules} {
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

// chooseClients sets which client certificates are asked for and accepted.
func (s *Server) chooseClients() error {
	switch mode := s.settings.text(clientAuth); strings.ToLower(mode) {
	case "required":
		s.config.ClientAuth = tls.RequireAndVerifyClientCert
	case "requested":
		s.config.ClientAuth = tls.VerifyClientCertIfGiven
	case "none", "":
	default:
		return fmt.Errorf("%s is %q: use required, requested or none", clientAuth, mode)
	}
	asks := s.config.ClientAuth != tls.NoClientCert
	switch err := s.loadTrustStore(); {
	case errors.Is(err, errNoTrust) && !asks: // such a listener works in Kafka
		s.warn("the trust store is unusable, but the listener does not need it: %v", err)
	case err != nil:
		return err
	case s.trust == nil && asks:
		s.warn("there is no trust store, so client certificates of every public authority are accepted: set %s",
			trustStoreLocation)
	}
	s.config.ClientCAs, s.config.VerifyConnection = s.trust, checkKeyUsage
	return nil
}

// checkKeyUsage adds a check that Java makes and crypto/tls leaves out.
func checkKeyUsage(state tls.ConnectionState) error {
	chain := state.PeerCertificates
	if len(chain) == 0 || chain[0].KeyUsage == 0 || chain[0].KeyUsage&x509.KeyUsageDigitalSignature != 0 {
		return nil
	}
	return &tls.CertificateVerificationError{UnverifiedCertificates: chain,
		Err: errors.New("its key usage does not allow digital signatures")}
}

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

// Warnings describes the settings that have less effect than they ask for.
func (s *Server) Warnings() []string { return s.warnings }

// FirstToExpire returns the certificate that expires first among those that the listener sends.
func (s *Server) FirstToExpire() *x509.Certificate {
	var all []*x509.Certificate
	for _, id := range s.identities {
		all = append(all, id.chain...)
	}
	return slices.MinFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// Handshake starts TLS on a new connection. It returns the client's certificate, or nil if it showed none. With an
// error, the certificate is the one that was refused.
func (s *Server) Handshake(ctx context.Context, plain net.Conn) (*tls.Conn, *x509.Certificate, error) {
	conn := tls.Server(plain, s.config)
	err := conn.HandshakeContext(ctx)
	if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return nil, refused.UnverifiedCertificates[0], explain(refused)
	}
	if err != nil {
		return nil, nil, err
	}
	if chain := conn.ConnectionState().PeerCertificates; len(chain) > 0 {
		return conn, chain[0], nil
	}
	return conn, nil, nil
}

// explain names a refused certificate. Names are cut, because any client can choose them.
func explain(refused *tls.CertificateVerificationError) error {
	for _, c := range refused.UnverifiedCertificates {
		sha1 := c.SignatureAlgorithm == x509.SHA1WithRSA || c.SignatureAlgorithm == x509.ECDSAWithSHA1
		if sha1 && !bytes.Equal(c.RawSubject, c.RawIssuer) { // the signature of a root is not checked
			return fmt.Errorf("client certificate %.200q is signed with SHA-1, which is not supported: issue it again "+
				"with SHA-256", c.Subject)
		}
	}
	leaf := refused.UnverifiedCertificates[0]
	return fmt.Errorf("client certificate %.200q from issuer %.200q is refused: %.400w", leaf.Subject, leaf.Issuer,
		refused.Err)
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
