package listeners

import (
	"fmt"
	"slices"

	"tidemark/internal/config"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/sasl"
	"tidemark/internal/serve/server"
)

// logins returns the SASL settings of a listener.
func (s *Set) logins(l config.Listener) (*server.SASLOptions, error) {
	settings := s.opts.Config().OfListener(l.Name)
	enabled, err := enabledMechanisms(settings)
	if err != nil {
		return nil, err
	}
	logins := &server.SASLOptions{MaxFrameBytes: int32(settings.Long("sasl.server.max.receive.size")),
		FailureDelay: s.config().FailedLoginDelay, Report: s.loginReporter(l.Name)}
	if logins.MaxFrameBytes < 0 { // a negative value means no limit in Kafka
		logins.MaxFrameBytes = s.config().SocketRequestMaxBytes
	}
	for _, name := range enabled {
		offer, err := s.offer(l.Name, name)
		if err != nil {
			return nil, fmt.Errorf("mechanism %s: %w", name, err)
		}
		logins.Offers = append(logins.Offers, offer)
	}
	return logins, nil
}

func (s *Set) offer(listener, name string) (sasl.Offer, error) {
	modules, err := s.supportedModules(s.opts.Config(), listener, name)
	if err != nil {
		return sasl.Offer{}, err
	}
	s.warnOfJAASUsers(listener, modules)
	if name == "PLAIN" && len(plainPasswords(modules)) == 0 {
		s.opts.Log.Warn("no client can authenticate with PLAIN: give PlainLoginModule an option user_NAME for each user",
			"listener", listener)
	}
	settings := s.opts.Config().OfListener(listener).OfMechanism(name)
	mechanism, err := s.mechanisms.setUp(name, settings, modules)
	return sasl.Offer{Name: name, Mechanism: mechanism, MaxLifetime: settings.Millis("connections.max.reauth.ms")}, err
}

// loginReporter returns the function that counts a listener's authentication attempts and writes them to the audit log.
func (s *Set) loginReporter(listener string) func(*protocol.Conn, sasl.Login, error) {
	accepted, rejected := s.opts.Metrics.CountLogins(listener)
	return func(c *protocol.Conn, l sasl.Login, err error) {
		login := auth.Login{Listener: listener, Client: c.Remote, Mechanism: l.Mechanism, User: l.User}
		if err != nil {
			rejected()
			s.opts.Audit.LoginRejected(login, err.Error())
			return
		}
		accepted()
		s.opts.Audit.LoginAccepted(login, c.Principal())
	}
}

// checkControllerLogins rejects SASL settings of a controller listener with which Kafka would not start. A single node
// does not open that listener, but the same file should work in Kafka.
func (s *Set) checkControllerLogins(l config.Listener) error {
	if !l.UsesSASL() {
		return nil
	}
	node := s.opts.Config()
	settings := node.OfListener(l.Name)
	enabled := settings.List(config.MechanismsKey)
	for _, name := range enabled {
		if _, err := s.jaasModules(node, l.Name, name); err != nil {
			return fmt.Errorf("mechanism %s: %w", name, err)
		}
	}
	own := settings.Text(controllerMechanismKey)
	if l.Name == s.config().ControllerListenerNames[0] && !slices.Contains(enabled, own) {
		return fmt.Errorf("%s must be included in %s", controllerMechanismKey, settings.Key(config.MechanismsKey))
	}
	return nil
}
