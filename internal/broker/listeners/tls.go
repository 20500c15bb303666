package listeners

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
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
	mu  locks.Mutex // guards the fields and serializes renewals; handshakes do not take it
	all []*tlsListener
	// betweenNodes names the listeners through which this node connects to others. A single node has none.
	betweenNodes []string
}

func (t *tlsListeners) useBetweenNodes(listener string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.betweenNodes = append(t.betweenNodes, listener)
}

// tlsListener holds the certificates with which a listener accepts new connections.
type tlsListener struct {
	config.Listener
	log     *slog.Logger
	audit   *auth.Audit
	current atomic.Pointer[keystore.Server]
	failure string    // why the last renewal failed, so that it is logged once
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
	if s.tls.all = append(s.tls.all, l); len(s.tls.all) == 1 {
		s.opts.Scheduler.Every(renewalInterval, renewalInterval, func() { s.renewStores(time.Now()) })
	}
	s.opts.Metrics.WatchCertificate(l.Name, func() time.Time { return l.current.Load().FirstToExpire().NotAfter })
	return l, nil
}

func (s *Set) loadStores(l *tlsListener) (*keystore.Server, error) {
	const revocation = "com.sun.net.ssl.checkRevocation"
	if strings.EqualFold(s.opts.SystemProperties[revocation], "true") {
		return nil, fmt.Errorf("-D%s is not supported: to run without revocation checks, remove it from KAFKA_OPTS",
			revocation)
	}
	settings := s.tlsSettings(s.opts.Config(), l.Listener)
	loaded, err := keystore.NewServer(settings, secretfile.Read, time.Now)
	if err != nil && !settings.Equal(s.tlsSettings(s.opts.Static, l.Listener)) {
		return nil, fmt.Errorf("%w\ndynamic configs override some of this listener's ssl.* settings: restore the files "+
			"that they refer to, or start with --listen 127.0.0.1:9092 and change them with kafka-configs", err)
	}
	return loaded, err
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

// renewStores picks up changed configs and files. Open connections keep their certificates and principals.
func (s *Set) renewStores(now time.Time) {
	s.tls.mu.Lock()
	defer s.tls.mu.Unlock()
	for _, l := range s.tls.all {
		current := l.current.Load()
		logged := l.failure
		next, err := current.Renew(s.tlsSettings(s.opts.Config(), l.Listener))
		l.failure = ""
		switch {
		case err != nil:
			if l.failure = err.Error(); l.failure != logged {
				l.log.Error("cannot load the changed keystore or truststore, so the listener keeps the previous ones", "error", err)
			}
		case next != current:
			s.useStores(l, next)
			l.log.Info("reloaded the keystore and truststore", "expires", next.FirstToExpire().NotAfter)
			if slices.Contains(s.tls.betweenNodes, l.Name) {
				l.warnOfDistrust(current, next)
			}
		}
		l.warnOfExpiry(now)
	}
}

// warnOfDistrust does not reject the stores, because the files of all nodes may have been replaced at once.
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

// CheckChange validates the keystores and truststores of a dynamic config change. It skips unaffected listeners, so
// that a bad file does not block other changes.
func (s *Set) CheckChange(next *config.Node, keys []string) error {
	s.tls.mu.Lock()
	all := s.tls.all
	betweenNodes := s.tls.betweenNodes
	s.tls.mu.Unlock()
	for _, l := range all {
		settings := s.tlsSettings(next, l.Listener)
		prefix := next.OfListener(l.Name).OwnKey("ssl.")
		named := slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, prefix) })
		if !named && settings.Equal(s.tlsSettings(s.opts.Config(), l.Listener)) {
			continue
		}
		renewed, err := l.current.Load().Renew(settings)
		if err == nil && l.Name == s.config().InterBrokerListenerName && slices.Contains(betweenNodes, l.Name) {
			err = checkMutualTrust(s.storesOfPeers(l), renewed)
		}
		if rejected, ok := errors.AsType[*keystore.Error](err); ok {
			err = fmt.Errorf("%s: %w", rejected.Class, err)
		}
		if err != nil {
			//nolint:staticcheck // Kafka's text
			return fmt.Errorf("Validation of dynamic config update of SSLFactory failed: %w", err)
		}
	}
	return nil
}

// storesOfPeers returns the stores that the other nodes are assumed to have. They include replaced files that are not
// loaded yet, because the previous step of a CA rotation may have been seconds ago.
func (s *Set) storesOfPeers(l *tlsListener) *keystore.Server {
	current := l.current.Load()
	onDisk, err := current.Renew(s.tlsSettings(s.opts.Config(), l.Listener))
	if err != nil || onDisk != current && tryStores(onDisk, onDisk) != nil {
		return current
	}
	return onDisk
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
