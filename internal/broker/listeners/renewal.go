package listeners

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/security/keystore"
	"tidemark/internal/security/secretfile"
)

// Unlike in Kafka, dynamic changes to ssl.client.auth, protocols and cipher suites also apply immediately. On a
// listener that only clients use, a certificate from one of the system's CAs is accepted too. If neither the system nor
// the truststore accepted the previous certificate, the node cannot tell which CAs its clients trust, and accepts any.
// A CA that the node does not trust, or a truststore without the CA of the listener's own certificate, needs a new file
// name that is set with kafka-configs. The rules for the chain still apply.
//
// If a node's keystore is replaced before its truststore, the node waits for the truststore and then loads both.

const caAdvice = "Add any intermediate certificates to the keystore. To change the CA, add it to every node's " +
	"truststore, replace the keystores, and then remove the old CA"

// ErrCertificate marks the errors of [Set.CheckCertificates].
var ErrCertificate = errors.New("clients would reject the certificate")

var (
	errNotForServers = errors.New("the certificate is not for servers: it needs the extended key usage serverAuth")
	errNotForClients = errors.New("the certificate is not for clients, but the node also connects to other nodes with " +
		"it: it needs the extended key usage clientAuth")
)

// renewal is the pending change of the stores of a listener, or of the connections to that listener of other nodes.
type renewal struct {
	listener string
	files    []keystore.Checksum // the files that have changed
	err      error               // why the previous stores must stay
	apply    func()              // nil if nothing has changed
}

// watchStores makes the metrics and the periodic renewal cover a listener. The caller holds s.tls.mu.
func (s *Set) watchStores(listener string) {
	failures := map[string]string{listener: ""}
	if s.tls.failures.Load() == nil {
		s.opts.Scheduler.Every(renewalInterval, renewalInterval, func() { s.renewStores(time.Now()) })
		s.opts.Metrics.WatchRenewals(s.RenewalFailures)
	}
	maps.Copy(failures, s.RenewalFailures())
	s.tls.failures.Store(&failures)
}

// RenewalFailures returns, for each listener that the node accepts or opens TLS connections on, why its changed
// keystore or truststore is not in use, or "". The result must not be changed.
func (s *Set) RenewalFailures() map[string]string {
	if failures := s.tls.failures.Load(); failures != nil {
		return *failures
	}
	return nil
}

// renewStores picks up changed configs and files. Open connections keep their certificates and principals.
func (s *Set) renewStores(now time.Time) {
	s.tls.mu.Lock()
	defer s.tls.mu.Unlock()
	logged, failures := s.RenewalFailures(), map[string]string{}
	if logged == nil {
		return // the node does not use TLS
	}
	for _, r := range s.planRenewals(s.opts.Config()) {
		var failure string
		if r.err != nil {
			failure = r.err.Error()
		} else if r.apply != nil {
			r.apply()
		}
		failures[r.listener] = cmp.Or(failures[r.listener], failure)
	}
	for _, name := range slices.Sorted(maps.Keys(failures)) {
		if failures[name] != "" && failures[name] != logged[name] {
			s.opts.Log.Error("cannot use the changed keystore or truststore, so the listener keeps the previous ones",
				"listener", name, "error", failures[name])
		}
	}
	s.tls.failures.Store(&failures)
	for _, l := range s.tls.all {
		l.warnOfExpiry(now)
	}
}

// planRenewals loads the stores that the configs of node refer to, without using them. The caller holds s.tls.mu.
//
// One listener may be unable to tell that a file is bad, for example because it has no truststore. So if a file is
// rejected anywhere, it is rejected everywhere.
func (s *Set) planRenewals(node *config.Node) (all []renewal) {
	for _, l := range s.tls.all {
		all = append(all, s.planListener(l, node))
	}
	for _, d := range s.tls.dialers {
		all = append(all, d.plan(node))
	}
	for _, rejected := range slices.Clone(all) {
		isRejected := func(file keystore.Checksum) bool { return slices.Contains(rejected.files, file) }
		for i, r := range all {
			if rejected.err != nil && r.err == nil && r.apply != nil &&
				(r.listener == rejected.listener || slices.ContainsFunc(r.files, isRejected)) {
				all[i].err = fmt.Errorf("listener %s cannot use the same file: %w", rejected.listener, rejected.err)
			}
		}
	}
	return all
}

func (s *Set) planListener(l *tlsListener, node *config.Node) renewal {
	current, settings := l.current.Load(), s.tlsSettings(node, l.Listener)
	r := renewal{listener: l.Name, files: current.Loaded().ChangedFiles(settings, secretfile.Read)}
	next, err := current.Renew(settings)
	if err != nil || next == current {
		r.err = err
		return r
	}
	betweenNodes := slices.Contains(s.tls.betweenNodes, l.Name)
	r.err = l.checkCertificate(current, next)
	switch {
	case r.err != nil:
	case betweenNodes:
		r.err = checkOwnHandshake(current, next)
	case current.HasSources(settings): // as in Kafka, a config that names another file may change the CA for clients
		r.err = checkTrustOfClients(current, next)
	}
	r.apply = func() {
		s.useStores(l, next)
		l.log.Info("reloaded the keystore and truststore", "expires", next.FirstToExpire().NotAfter)
		if betweenNodes {
			l.warnOfDistrust(current, next)
		}
	}
	return r
}

// checkCertificate rejects a certificate that clients would not accept, even if they trust its CA.
func (l *tlsListener) checkCertificate(current, next *keystore.Server) error {
	if names := l.mismatch(next); names != "" && l.mismatch(current) == "" {
		return fmt.Errorf("the certificate is valid for %s, but not for the advertised host %s: add that host to its "+
			"subject alternative names", names, l.advertisedHost)
	}
	if current.Loaded().IsForServers() && !next.Loaded().IsForServers() {
		return errNotForServers
	}
	return current.Loaded().CheckChains(next.Loaded(), time.Now())
}

// CheckCertificates returns an error if a listener has a certificate that no client accepts. Startup loads it anyway,
// because the clock may be wrong and the other listeners may work.
func (s *Set) CheckCertificates(now time.Time) error {
	s.tls.mu.Lock()
	defer s.tls.mu.Unlock()
	for _, l := range s.tls.all {
		loaded := l.current.Load().Loaded()
		err := loaded.CheckStarted(now)
		if !loaded.IsForServers() {
			err = errNotForServers
		}
		if err != nil {
			return fmt.Errorf("%w of listener %s: %w", ErrCertificate, l.Name, err)
		}
	}
	return nil
}

// checkOwnHandshake rejects stores with which the node could no longer connect to itself, and so to no node like it.
func checkOwnHandshake(current, next *keystore.Server) error {
	if err := tryStores(next, next); err != nil && tryStores(current, current) == nil {
		if next.RequestsCertificate() && !next.Loaded().IsForClients() {
			return errNotForClients
		}
		return rejectedByItself(err)
	}
	return nil
}

func rejectedByItself(err error) error {
	return fmt.Errorf("the node's own truststore rejects its certificate, so other nodes would too: %w. %s", err, caAdvice)
}

// checkTrustOfClients rejects stores that the clients of a listener would probably not accept. The node cannot know
// whom they trust, so it assumes that it is the CAs of the listener's truststore and of the system. If those do not
// accept the current certificate either, the assumption is wrong and proves nothing.
func checkTrustOfClients(currentServer, nextServer *keystore.Server) error {
	current, next, now := currentServer.Loaded(), nextServer.Loaded(), time.Now()
	var system keystore.Loaded
	err := next.TrustedBy(next, now)
	switch wasTrusted := current.TrustedBy(current, now) == nil; {
	case err == nil:
	case next.SameChains(current):
		if wasTrusted && nextServer.RequestsCertificate() {
			return fmt.Errorf("the truststore drops the CA that is in use: %w. %s", err, caAdvice)
		}
	case next.TrustedBy(current, now) == nil, next.TrustedBy(system, now) == nil:
	case wasTrusted, current.TrustedBy(system, now) == nil:
		return fmt.Errorf("clients that accept the previous certificate would reject the new one: %w. %s", err, caAdvice)
	}
	return nil
}

// CheckChange validates the keystores and truststores of a dynamic config change. It skips unaffected listeners, so
// that a bad file does not block other changes.
func (s *Set) CheckChange(next *config.Node, keys []string) error {
	s.tls.mu.Lock()
	defer s.tls.mu.Unlock()
	affects := func(listener string) bool {
		own := next.OfListener(listener)
		return slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, own.OwnKey("ssl.")) }) ||
			!keystore.Settings(own.Raw).Equal(s.opts.Config().OfListener(listener).Raw)
	}
	var err error
	for _, l := range s.tls.all {
		if affects(l.Name) && l.Name == s.config().InterBrokerListenerName && slices.Contains(s.tls.betweenNodes, l.Name) {
			if renewed, unusable := l.current.Load().Renew(s.tlsSettings(next, l.Listener)); unusable == nil {
				err = checkMutualTrust(s.storesOfPeers(l), renewed)
			}
		}
	}
	for _, r := range s.planRenewals(next) {
		if affects(r.listener) {
			err = cmp.Or(err, r.err)
		}
	}
	if rejected, ok := errors.AsType[*keystore.Error](err); ok {
		err = fmt.Errorf("%s: %w", rejected.Class, err)
	}
	if err != nil {
		//nolint:staticcheck // Kafka's text
		return fmt.Errorf("Validation of dynamic config update of SSLFactory failed: %w", err)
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
