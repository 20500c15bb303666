package broker

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"tidemark/internal/config"
	"tidemark/internal/java/jaas"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/observe/monitor"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/sasl"
	"tidemark/internal/serve/server"
)

// mechanismRanks holds Kafka's SASL mechanisms. Kafka lists them in the order of a hash table, which the ranks
// reproduce, because clients print that list.
var mechanismRanks = map[string]int{"PLAIN": 1, "SCRAM-SHA-512": 1, "GSSAPI": 2, "SCRAM-SHA-256": 3, "OAUTHBEARER": 4}

// logins returns the SASL settings of a listener.
func (b *Broker) logins(l config.Listener) (*server.Logins, error) {
	settings := b.node.Load().OfListener(l.Name)
	enabled, err := enabledMechanisms(settings)
	if err != nil {
		return nil, err
	}
	logins := &server.Logins{MaxFrameBytes: int32(settings.Long("sasl.server.max.receive.size")),
		FailureDelay: b.config().FailedLoginDelay, Report: b.loginReporter(l.Name)}
	if logins.MaxFrameBytes < 0 { // Kafka: no limit
		logins.MaxFrameBytes = b.config().SocketRequestMaxBytes
	}
	for _, name := range enabled {
		offer, err := b.offer(l.Name, name)
		if err != nil {
			return nil, fmt.Errorf("mechanism %s: %w", name, err)
		}
		logins.Offers = append(logins.Offers, offer)
	}
	return logins, nil
}

func enabledMechanisms(settings config.ListenerSettings) ([]string, error) {
	key, enabled := settings.Key(config.MechanismsKey), settings.List(config.MechanismsKey)
	choice := strings.Join(slices.Sorted(maps.Keys(mechanismRanks)), ", ")
	if len(enabled) == 0 {
		return nil, fmt.Errorf("%s is empty: choose from %s", key, choice)
	}
	for _, name := range enabled {
		if mechanismRanks[name] == 0 {
			name, _, _ = strings.Cut(name, "=") // a stray backslash may have added the next line, with its passwords
			return nil, fmt.Errorf("%s: %q is not supported: choose from %s", key, name, choice)
		}
	}
	return slices.SortedStableFunc(slices.Values(enabled), func(x, y string) int {
		return mechanismRanks[x] - mechanismRanks[y]
	}), nil
}

func (b *Broker) offer(listener, name string) (sasl.Offer, error) {
	modules, err := b.supportedModules(b.node.Load(), listener, name)
	if err != nil {
		return sasl.Offer{}, err
	}
	if name == "PLAIN" && len(plainPasswords(modules)) == 0 {
		b.log.Warn("no client can log in with PLAIN: give PlainLoginModule an option user_NAME for each user",
			"listener", listener)
	}
	settings := b.node.Load().OfListener(listener).OfMechanism(name)
	mechanism, err := b.mechanism(name, settings, modules)
	return sasl.Offer{Name: name, Mechanism: mechanism, MaxLifetime: settings.Millis("connections.max.reauth.ms")}, err
}

// mechanism sets up one mechanism of a listener. settings has the mechanism's prefix.
func (b *Broker) mechanism(name string, settings config.ListenerSettings,
	modules []jaas.Module) (sasl.Mechanism, error) {
	switch name {
	case "PLAIN":
		return sasl.Plain(plainPasswords(modules)), nil
	case "SCRAM-SHA-256":
		return b.scram(sasl.ScramSHA256), nil
	case "SCRAM-SHA-512":
		return b.scram(sasl.ScramSHA512), nil
	case "OAUTHBEARER":
		return b.oauthBearer(settings, modules)
	case "GSSAPI":
		return b.gssapi(settings, modules)
	}
	return nil, fmt.Errorf("not supported: remove it from %s", settings.Key(config.MechanismsKey))
}

func (b *Broker) scram(mechanism int8) sasl.Mechanism {
	return &sasl.Scram{Mechanism: mechanism, Credentials: b.scramCredential, Nonce: rand.Text,
		DecoyKey: sync.OnceValue(b.decoyKey)} // new log directories get their ids after the listeners are prepared
}

// decoyKey returns a secret that is the same on all listeners and after a restart, as the salts of real users are. The
// id of a log directory is random, and no client sees it before its login. A read-only broker makes its ids up from
// paths, so it takes the key of a stored user.
func (b *Broker) decoyKey() []byte {
	if ids := b.onlineIDs(); !b.readOnly() && len(ids) > 0 {
		return ids[0][:]
	}
	for c := range b.credentialImage().ScramCredentials() {
		return c.ServerKey
	}
	return []byte(rand.Text())
}

// credentialImage returns the metadata that holds the users.
func (b *Broker) credentialImage() *metadata.Image {
	if b.readOnly() {
		return b.found.stored
	}
	return b.newest().Image()
}

// scramCredential implements [sasl.Credentials].
func (b *Broker) scramCredential(mechanism int8, name string, token bool) (sasl.Credential, bool) {
	if token {
		return b.tokenCredential(mechanism, name)
	}
	c := b.credentialImage().ScramCredential(name, mechanism)
	if c == nil {
		return sasl.Credential{}, false
	}
	return sasl.Credential{User: name, Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey,
		Iterations: c.Iterations}, true
}

// loginReporter returns the function that counts a listener's logins and writes them to the audit log.
func (b *Broker) loginReporter(listener string) func(*protocol.Conn, sasl.Login, error) {
	const name = "tidemark_logins_total{listener=%s,result=%q}"
	accepted := b.metrics.set.GetOrCreateCounter(fmt.Sprintf(name, monitor.Quote(listener), "accepted"))
	refused := b.metrics.set.GetOrCreateCounter(fmt.Sprintf(name, monitor.Quote(listener), "refused"))
	return func(c *protocol.Conn, l sasl.Login, err error) {
		login := auth.Login{Listener: listener, Client: c.Remote, Mechanism: l.Mechanism, User: l.User}
		if err != nil {
			refused.Inc()
			b.audit.LoginRefused(login, err.Error())
			return
		}
		accepted.Inc()
		b.audit.LoginAccepted(login, auth.Principal(c.Principal()))
	}
}

// checkControllerLogins refuses SASL settings of a controller listener with which Kafka would not start. A single node
// does not open that listener, but the same file should work in Kafka.
func (b *Broker) checkControllerLogins(node *config.Node, l config.Listener) error {
	if !l.UsesSASL() {
		return nil
	}
	const key = "sasl.mechanism.controller.protocol"
	settings := node.OfListener(l.Name)
	enabled := settings.List(config.MechanismsKey)
	for _, name := range enabled {
		if _, err := b.jaasModules(node, l.Name, name); err != nil {
			return fmt.Errorf("mechanism %s: %w", name, err)
		}
	}
	if l.Name == b.config().ControllerListenerNames[0] && !slices.Contains(enabled, settings.Text(key)) {
		return fmt.Errorf("%s must be included in %s", key, settings.Key(config.MechanismsKey))
	}
	return nil
}
