package listeners

import (
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"tidemark/internal/base/network"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/kerberos"
	"tidemark/internal/security/sasl"
)

// Options are the inputs of a [Set]. All but SystemProperties and SingleNode are required.
type Options struct {
	// Static holds the static configs. Config returns the effective configs, including dynamic ones.
	Static *config.Node
	Config func() *config.Node
	// SystemProperties are the -D options of KAFKA_OPTS, which may name the JAAS file, krb5.conf and keystores.
	SystemProperties map[string]string
	// SingleNode is set if the node has no controller listener through which stored configs could be changed.
	SingleNode bool

	Network network.Network

	// Users returns the metadata that holds the SCRAM users and delegation tokens. It is first called when a client
	// authenticates.
	Users func() *metadata.Image
	// Secret returns bytes that survive a restart and are hidden from unauthenticated clients, or nil if the node has
	// none. SCRAM derives fake salts for unknown users from them. It is first called when a client authenticates.
	Secret func() []byte

	// Scheduler renews certificates and keys. Stopping it cancels the requests to identity providers and KDCs.
	Scheduler *scheduler.Scheduler

	Log     *slog.Logger
	Audit   *auth.Audit
	Metrics Metrics
	// WarnIfExposed is called with the paths of keystores and of the JAAS file, maybe repeatedly and maybe with "".
	WarnIfExposed func(path string)
}

// Metrics publishes the state of the listeners.
type Metrics interface {
	// CountLogins returns the functions that count the SASL authentications on a listener.
	CountLogins(listener string) (accepted, rejected func())
	// WatchCertificate is called once for each listener with TLS.
	WatchCertificate(listener string, expires func() time.Time)
	// WatchRenewals is called once, with [Set.RenewalFailures], if the node uses TLS.
	WatchRenewals(failures func() map[string]string)
	// SetOpenListeners sets the number of listeners that other machines can use without authentication.
	SetOpenListeners(n int)
}

// Set holds the listeners of a node.
type Set struct {
	opts       Options
	clients    Group // set by LoadSecurity
	controller Group // set by OpenController
	tls        tlsListeners
	mechanisms mechanisms
	withdrawn  atomic.Pointer[map[access]error] // set by Reconfigure
}

// New returns a set without listeners. It reads no file and starts nothing.
func New(o Options) *Set {
	return &Set{opts: o, mechanisms: mechanisms{scheduler: o.Scheduler, log: o.Log, network: o.Network,
		system: o.SystemProperties, replays: new(kerberos.ReplayCache),
		users: &scramUsers{image: o.Users, secret: o.Secret, tokens: o.Static.DelegationTokens()}}}
}

// Clients returns the client and inter-broker listeners.
func (s *Set) Clients() Group { return s.clients }

// Controller returns the listeners that [Set.OpenController] has opened.
func (s *Set) Controller() Group { return s.controller }

// All returns the client listeners, and then the open controller listeners.
func (s *Set) All() Group { return slices.Concat(s.clients, s.controller) }

func (s *Set) config() *config.Broker { return s.opts.Config().Broker() }

// LoadSecurity reads the certificates and the SASL settings of all listeners. It runs before any socket accepts
// connections and before the partitions load, so that a mistake ends startup early. The mistakes of stored
// dynamic configs are left to [Set.CheckStored], because a controller's copy of them may be outdated.
func (s *Set) LoadSecurity() error {
	if _, err := s.opts.Static.IneffectiveClientAuth(); err != nil {
		return err
	}
	s.renewStores(time.Now()) // the dialer for the controllers was created before the dynamic configs were known
	s.opts.WarnIfExposed(s.jaasFile())
	s.warnOfUnusedClientAuth()
	s.warnOfUnusedCredentials()
	for _, l := range s.config().Listeners {
		if err := s.add(l); err != nil {
			return err
		}
	}
	for _, l := range s.controller {
		if err := s.secure(l); err != nil {
			return s.blameStored(err, s.opts.Config().OfListener(l.Name).StoredKeys()...)
		}
	}
	if users := s.mechanisms.users; users.tokens.Enabled() {
		s.opts.Scheduler.Every(users.tokens.CheckInterval, users.tokens.CheckInterval, users.forgetTokenKeys)
	}
	return nil
}

// add creates a client listener. A controller listener is only validated.
func (s *Set) add(c config.Listener) error {
	if slices.Contains(s.config().ControllerListenerNames, c.Name) {
		return inListener(c.Name, s.checkControllerLogins(c))
	}
	l := newListener(c)
	s.clients = append(s.clients, l)
	if err := s.secure(l); err != nil && !s.hasStoredKeys(c) {
		return err
	}
	return nil
}

// secure loads the TLS and SASL settings that a listener still lacks.
func (s *Set) secure(l *Listener) (err error) {
	if l.secured != nil {
		return nil
	}
	if l.config.UsesTLS() && l.TLS == nil {
		l.TLS, err = s.handshake(l)
	}
	if err == nil && l.config.UsesSASL() {
		l.SASL, err = s.logins(l.config)
	}
	if err != nil {
		return inListener(l.Name, err)
	}
	l.Revoked = func(login sasl.Login) error { return s.revoked(l.Name, login) }
	l.secured = s.opts.Config()
	return nil
}

func inListener(name string, err error) error {
	if err != nil {
		return fmt.Errorf("listener %s: %w", name, err)
	}
	return nil
}
