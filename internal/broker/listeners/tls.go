package listeners

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/config"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/keystore"
	"tidemark/internal/security/secretfile"
	"tidemark/internal/serve/server"
)

const (
	renewalInterval = time.Minute // how often keystores and truststores are checked for changes
	expiryNotice    = 30 * 24 * time.Hour
	warningInterval = 24 * time.Hour

	clientAuthKey = "ssl.client.auth"
)

// tlsListeners holds the listeners that use TLS.
type tlsListeners struct {
	mu      locks.Mutex // guards the fields and serializes renewals; handshakes do not take it
	all     []*tlsListener
	dialers []*clientStores
	// betweenNodes names the listeners through which this node connects to others. A single node has none.
	betweenNodes []string
	// failures holds, by listener, why its changed stores are not in use, or "". It is replaced under mu, and read
	// without it.
	failures atomic.Pointer[map[string]string]
}

// tlsListener holds the certificates with which a listener accepts new connections.
type tlsListener struct {
	config.Listener
	log     *slog.Logger
	audit   *auth.Audit
	current atomic.Pointer[keystore.Server]
	warned  time.Time // time of the last expiry warning

	advertisedHost string // "" for the admin port
}

func (s *Set) handshake(listener *Listener) (server.Handshake, error) {
	l, err := s.addTLSListener(listener.config, cmp.Or(listener.Advertised.Host, s.advertised(listener.config, 0).Host))
	if err != nil {
		return nil, err
	}
	listener.certificates = l
	return l.handshake, nil
}

// addTLSListener loads a listener's keystore and truststore, and keeps them up to date.
func (s *Set) addTLSListener(c config.Listener, advertisedHost string) (*tlsListener, error) {
	l := &tlsListener{Listener: c, log: s.opts.Log.With("listener", c.Name), audit: s.opts.Audit,
		advertisedHost: advertisedHost}
	loaded, err := s.loadStores(l)
	if err != nil {
		return nil, err
	}
	s.tls.mu.Lock()
	defer s.tls.mu.Unlock()
	s.useStores(l, loaded)
	l.warnOfExpiry(time.Now())
	s.tls.all = append(s.tls.all, l)
	s.watchStores(l.Name)
	s.opts.Metrics.WatchCertificate(l.Name, func() time.Time { return l.current.Load().FirstToExpire().NotAfter })
	return l, nil
}

func (s *Set) loadStores(l *tlsListener) (*keystore.Server, error) {
	const revocation = "com.sun.net.ssl.checkRevocation"
	if strings.EqualFold(s.opts.SystemProperties[revocation], "true") {
		return nil, fmt.Errorf("-D%s is not supported: to run without revocation checks, remove it from KAFKA_OPTS",
			revocation)
	}
	return keystore.NewServer(s.tlsSettings(s.opts.Config(), l.Listener), secretfile.Read, time.Now)
}

// tlsSettings returns a listener's ssl.* configs. With SASL, a certificate does not name the user, so the principal
// mapping rules are ignored, and ssl.client.auth counts only with the listener's prefix.
func (s *Set) tlsSettings(node *config.Node, l config.Listener) keystore.Settings {
	own := node.OfListener(l.Name)
	return keystore.Settings(func(key string) (string, bool) {
		inheritedClientAuth := key == clientAuthKey && !own.Own(key)
		if l.UsesSASL() && (inheritedClientAuth || key == "ssl.principal.mapping.rules") {
			return "", false
		}
		return own.Raw(key)
	}).WithSystemProperties(s.opts.SystemProperties)
}

// handshake accepts a TLS connection, and returns the principal of the client's certificate. That is the anonymous
// principal if there is no certificate or the listener uses SASL; a login is then audited only if a certificate is
// rejected.
func (l *tlsListener) handshake(ctx context.Context, plain net.Conn) (net.Conn, protocol.Principal, error) {
	current := l.current.Load()
	conn, certificate, err := current.Handshake(ctx, plain)
	principal := protocol.Anonymous
	if certificate == nil || err == nil && l.UsesSASL() {
		return conn, principal, err
	}
	if err == nil {
		principal.Name, err = current.User(certificate)
	}
	client, _ := netip.ParseAddrPort(plain.RemoteAddr().String()) // a listener accepts only TCP
	login := auth.Login{Listener: l.Name, Client: client, Mechanism: "SSL",
		User: keystore.DescribeName(certificate.Subject)}
	if err != nil {
		l.audit.LoginRejected(login, err.Error())
		return nil, protocol.Anonymous, err
	}
	l.audit.LoginAccepted(login, principal)
	return conn, principal, nil
}

func (s *Set) useStores(l *tlsListener, loaded *keystore.Server) {
	l.current.Store(loaded)
	l.warned = time.Time{}
	l.warnOfMismatch()
	for _, warning := range loaded.Warnings() {
		l.log.Warn(warning)
	}
	s.opts.WarnIfExposed(s.opts.Config().OfListener(l.Name).Text("ssl.keystore.location"))
}

// warnOfDistrust does not reject stores that accept themselves, because the files of all nodes may have been replaced
// at once.
func (l *tlsListener) warnOfDistrust(previous, next *keystore.Server) {
	if err := checkMutualTrust(previous, next); err != nil {
		l.log.Warn("new connections between nodes may fail until all have the changed TLS settings", "error", err)
	}
}

func (l *tlsListener) warnOfExpiry(now time.Time) {
	c := l.current.Load().FirstToExpire()
	if c.NotAfter.Sub(now) > expiryNotice || now.Sub(l.warned) < warningInterval {
		return
	}
	l.warned = now
	state := "expires soon"
	if now.After(c.NotAfter) {
		state = "has expired"
	}
	l.log.Warn("certificate "+state+": replace the keystore, and the broker reloads it within a minute",
		"subject", c.Subject.String(), "expires", c.NotAfter)
}

// CertificateExpiries returns when the first certificate of each TLS listener for clients expires, in Unix
// milliseconds.
func (s *Set) CertificateExpiries() map[string]int64 {
	all := map[string]int64{}
	for _, l := range s.clients {
		if l.certificates != nil {
			all[l.Name] = l.certificates.current.Load().FirstToExpire().NotAfter.UnixMilli()
		}
	}
	return all
}
