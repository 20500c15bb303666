package listeners

import (
	"maps"
	"slices"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/java/jaas"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/sasl"
)

var scramMechanisms = map[string]int8{"SCRAM-SHA-256": sasl.ScramSHA256, "SCRAM-SHA-512": sasl.ScramSHA512}

// SCRAMLogin holds the credentials with which a node authenticates to others.
type SCRAMLogin struct {
	User, Password string
	Mechanism      int8
}

// ControllerSCRAMLogin returns the login of [Set.ControllerDialer], if it is that of a SCRAM user.
func (s *Set) ControllerSCRAMLogin() (SCRAMLogin, bool) {
	return s.scramLogin(s.config().ControllerListenerNames[0], controllerMechanismKey)
}

// AuthenticatesAs reports whether this node of a cluster uses a SCRAM credential for the controllers or the brokers.
func (s *Set) AuthenticatesAs(user string, mechanism int8) bool {
	matches := func(l SCRAMLogin, isSCRAM bool) bool { return isSCRAM && l.User == user && l.Mechanism == mechanism }
	return matches(s.ControllerSCRAMLogin()) ||
		matches(s.scramLogin(s.config().InterBrokerListenerName, config.InterBrokerMechanismKey))
}

// IsSCRAMLogin returns a function that reports whether a client has authenticated with a SCRAM credential.
func IsSCRAMLogin(user string, mechanism int8) func(sasl.Login) bool {
	return func(l sasl.Login) bool {
		used, isSCRAM := scramMechanisms[l.Mechanism]
		return isSCRAM && used == mechanism && l.User == user && l.TokenID == ""
	}
}

func (s *Set) scramLogin(listener, mechanismKey string) (SCRAMLogin, bool) {
	node := s.opts.Config()
	l := node.RemoteListener(listener)
	name := node.OfListener(l.Name).Text(mechanismKey)
	mechanism, isSCRAM := scramMechanisms[name]
	if !l.UsesSASL() || !isSCRAM {
		return SCRAMLogin{}, false
	}
	modules, _ := s.jaasModules(node, l.Name, name) // creating the dialer reports the error
	for _, m := range modules {
		if m.Class == scramLoginModule || m.Class == plainLoginModule {
			return SCRAMLogin{User: m.Options["username"], Password: m.Options["password"], Mechanism: mechanism},
				!strings.EqualFold(m.Options["tokenauth"], "true")
		}
	}
	return SCRAMLogin{}, false
}

// Mechanisms returns the SASL mechanisms that a node accepts on any listener, or uses to connect to the controllers.
func Mechanisms(node *config.Node) (names []string) {
	for _, l := range node.Broker().Listeners {
		if l.UsesSASL() {
			names = append(names, node.OfListener(l.Name).List(config.MechanismsKey)...)
		}
	}
	for _, name := range node.Broker().ControllerListenerNames {
		if node.RemoteListener(name).UsesSASL() {
			names = append(names, node.OfListener(name).Text(controllerMechanismKey))
		}
	}
	return names
}

// WarnOfUnusableUsers warns if clients authenticate with SASL, but some SCRAM users have credentials only for
// mechanisms that are not enabled.
func (s *Set) WarnOfUnusableUsers(image *metadata.Image) {
	if !slices.ContainsFunc(s.config().ClientListeners(), config.Listener.UsesSASL) {
		return
	}
	enabled := Mechanisms(s.opts.Config())
	unusable := map[string]bool{}
	for c := range image.ScramCredentials() {
		hasCredential := func(name string) bool { return image.ScramCredential(c.Name, scramMechanisms[name]) != nil }
		if !slices.ContainsFunc(enabled, hasCredential) {
			unusable[c.Name] = true
		}
	}
	if users := slices.Sorted(maps.Keys(unusable)); len(users) > 0 {
		s.opts.Log.Warn("SCRAM users cannot authenticate, because their mechanism is not enabled: add it to "+
			config.MechanismsKey+", or set their passwords for an enabled one", "number", len(users), "first", users[0])
	}
}

// warnOfJAASUsers warns about user_NAME options that the PLAIN mechanism will not read.
func (s *Set) warnOfJAASUsers(listener string, modules []jaas.Module) {
	usesPlain := slices.Contains(Mechanisms(s.opts.Config()), "PLAIN")
	isUser := func(option string) bool { return strings.HasPrefix(option, "user_") }
	if slices.ContainsFunc(modules, func(m jaas.Module) bool {
		isRead := usesPlain && m.Class == plainLoginModule
		return !isRead && slices.ContainsFunc(slices.Collect(maps.Keys(m.Options)), isUser)
	}) {
		s.opts.Log.Warn("the user_NAME options in the JAAS config have no effect, because they need PlainLoginModule and "+
			"the PLAIN mechanism: create SCRAM users with kafka-configs --alter --user NAME", "listener", listener)
	}
}

// warnOfUnusedCredentials warns about a JAAS file or keystore that no listener reads.
func (s *Set) warnOfUnusedCredentials() {
	node := s.opts.Config()
	all := slices.Clone(s.config().Listeners)
	for _, name := range s.config().ControllerListenerNames {
		all = append(all, node.RemoteListener(name))
	}
	if s.config().JAASFile != "" && !slices.ContainsFunc(all, config.Listener.UsesSASL) {
		s.opts.Log.Warn("config has no effect, because no listener uses SASL: choose SASL_SSL in listeners or "+
			"listener.security.protocol.map", "key", config.JAASFileKey)
	}
	anyTLS := slices.ContainsFunc(all, config.Listener.UsesTLS) || s.config().AdminTLS
	unused := map[string]bool{}
	for _, l := range all {
		own := node.OfListener(l.Name)
		for _, key := range []string{"ssl.keystore.location", "ssl.keystore.key"} {
			if value, _ := own.Raw(key); value != "" && !l.UsesTLS() && (own.Own(key) || !anyTLS) {
				unused[own.Key(key)] = true
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(unused)) {
		s.opts.Log.Warn("keystore has no effect on listeners without TLS: choose SSL or SASL_SSL in listeners or "+
			"listener.security.protocol.map", "key", key)
	}
}
