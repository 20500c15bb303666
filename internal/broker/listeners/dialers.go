package listeners

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"tidemark/internal/cluster/peer"
	"tidemark/internal/config"
	"tidemark/internal/java/textfile"
	"tidemark/internal/security/login"
)

const controllerMechanismKey = "sasl.mechanism.controller.protocol"

// ControllerDialer returns the settings for connections to the controllers.
func (s *Set) ControllerDialer() (*peer.Dialer, error) {
	return s.dialer(s.config().ControllerListenerNames[0], controllerMechanismKey)
}

// SoleControllerDialer is [Set.ControllerDialer] for a controller that may never connect to another. It loads
// credentials lazily, so that neither missing credentials nor an unavailable identity provider prevent startup.
func (s *Set) SoleControllerDialer() *peer.Dialer {
	l := s.opts.Config().RemoteListener(s.config().ControllerListenerNames[0])
	lazyLogin := &lazyMechanism{name: s.opts.Config().OfListener(l.Name).Text(controllerMechanismKey),
		prepare: func() (sasl.Mechanism, error) { return s.clientLogin(l, controllerMechanismKey) }}
	d, err := s.dialerWithoutLogin(l)
	if err != nil { // never fall back to plaintext
		lazyLogin.prepare = func() (sasl.Mechanism, error) { return nil, err }
		return &peer.Dialer{Clock: time.Now, Network: s.opts.Network, SASL: lazyLogin}
	}
	if l.UsesSASL() {
		d.SASL = lazyLogin
	}
	return d
}

// BrokerDialer returns the settings for connections to the other brokers.
func (s *Set) BrokerDialer() (*peer.Dialer, error) {
	return s.dialer(s.config().InterBrokerListenerName, "sasl.mechanism.inter.broker.protocol")
}

// dialer uses this node's TLS and JAAS configs for the listener, as Kafka does.
func (s *Set) dialer(listener, mechanismKey string) (d *peer.Dialer, err error) {
	l := s.opts.Config().RemoteListener(listener)
	if l.Protocol == "" {
		return nil, fmt.Errorf("listener %s has no security protocol: add it to listener.security.protocol.map", l.Name)
	}
	d, err = s.dialerWithoutLogin(l)
	if err == nil && l.UsesSASL() {
		d.SASL, err = s.clientLogin(l, mechanismKey)
	}
	if err != nil {
		return nil, fmt.Errorf("prepare connections to listener %s of other nodes: %w", l.Name, err)
	}
	return d, nil
}

func (s *Set) dialerWithoutLogin(l config.Listener) (d *peer.Dialer, err error) {
	d = &peer.Dialer{ClientID: fmt.Sprintf("tidemark-%d", s.config().NodeID), Clock: time.Now, Network: s.opts.Network,
		Setups: new(peer.Setups)}
	context.AfterFunc(s.opts.Scheduler.Context(), d.Setups.Close)
	if l.UsesTLS() {
		d.TLS, err = s.addClientStores(l.Name)
	}
	return d, err
}

func (s *Set) clientLogin(l config.Listener, mechanismKey string) (mechanism sasl.Mechanism, err error) {
	node := s.opts.Config()
	settings := node.OfListener(l.Name)
	name := settings.Text(mechanismKey)
	modules, err := s.supportedModules(node, l.Name, name)
	if err == nil {
		env := login.Environment{Properties: s.opts.SystemProperties, Getenv: os.Getenv,
			ReadText: textfile.Read, ReadBytes: textfile.ReadBytes, ReadDir: os.ReadDir, Stat: os.Stat, Now: time.Now,
			RandomText: rand.Text, Network: s.opts.Network}
		log := s.opts.Log.With("listener", l.Name, "mechanism", name)
		mechanism, err = login.ForNode(s.opts.Scheduler.Context(), log, env, name, modules, settings.OfMechanism(name).SASL())
	}
	if err != nil {
		return nil, fmt.Errorf("%s=%s: %w", mechanismKey, name, err)
	}
	return mechanism, nil
}

// LoginUser returns the user as which this node authenticates to a listener of other nodes. It returns "" if the user
// comes from a token or a Kerberos ticket.
func (s *Set) LoginUser(listener, mechanism string) string {
	modules, err := s.jaasModules(s.opts.Config(), listener, mechanism)
	if err != nil || mechanism != "PLAIN" && !strings.HasPrefix(mechanism, "SCRAM-") {
		return ""
	}
	for _, m := range modules {
		if strings.EqualFold(m.Options["tokenauth"], "true") {
			break
		}
		if user := m.Options["username"]; user != "" {
			return user
		}
	}
	return ""
}
