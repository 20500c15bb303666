package listeners

import (
	"errors"
	"maps"
	"slices"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/security/sasl"
)

// Reconfigure applies the current configs: it reloads the keystores and truststores, and withdraws the access that the
// listeners and SASL settings no longer grant. It reports whether any access is withdrawn.
//
// A broker rejects new values for listeners and SASL, but a stored value may be deleted, and a Kafka controller accepts
// any change. What such a change adds has to wait for a restart. What it removes must not.
func (s *Set) Reconfigure() (withdrawn bool) {
	s.renewStores(time.Now())
	next := s.opts.Config()
	denied := map[access]error{}
	if slices.ContainsFunc(s.All(), func(l *Listener) bool { return !l.secured.SameListeners(next) }) {
		for _, l := range s.All() {
			maps.Copy(denied, s.withdrawnFrom(l, next))
		}
		s.opts.Log.Warn("the stored configs of listeners or SASL have changed: restart the node to apply them. Until "+
			"then, it rejects the clients that the new configs may not admit", "rejects_clients", len(denied) > 0)
	}
	s.withdrawn.Store(&denied)
	return len(denied) > 0
}

// access is a way into the node. An empty mechanism or user stands for all.
type access struct{ listener, mechanism, user string }

var errWithdrawn = errors.New("a change of the stored configs has removed or altered this listener, SASL " +
	"mechanism or user; the new configs apply after a restart of the node")

// admissionKeys holds the keys that decide whom a mechanism admits, and as which user.
var admissionKeys = map[string][]string{
	"GSSAPI": {config.JAASKey, "sasl.kerberos.principal.to.local.rules", "sasl.kerberos.service.name"},
	"OAUTHBEARER": {config.JAASKey, serverHandlerKey, unsecuredKey, jwksKey, issuerKey, audienceKey, anyIssuerKey,
		anyAudienceKey, "sasl.oauthbearer.sub.claim.name"},
}

// withdrawnFrom returns the access that a running listener grants, but might not grant with the next configs.
func (s *Set) withdrawnFrom(l *Listener, next *config.Node) map[access]error {
	isSame := func(c config.Listener) bool { return c.Name == l.Name && c.Protocol == l.config.Protocol }
	// As in Kafka, a change of listeners does not close a controller listener.
	if slices.Contains(s.clients, l) && !slices.ContainsFunc(next.Broker().Listeners, isSame) {
		return map[access]error{{listener: l.Name}: errWithdrawn}
	}
	if l.SASL == nil {
		return nil
	}
	denied := map[access]error{}
	for _, offer := range l.SASL.Offers {
		before, after := l.secured.OfListener(l.Name).OfMechanism(offer.Name), next.OfListener(l.Name).OfMechanism(offer.Name)
		differs := func(key string) bool {
			old, _ := before.Raw(key)
			now, _ := after.Raw(key)
			return old != now
		}
		enabled := slices.Contains(next.OfListener(l.Name).List(config.MechanismsKey), offer.Name)
		if !enabled || slices.ContainsFunc(admissionKeys[offer.Name], differs) {
			denied[access{l.Name, offer.Name, ""}] = errWithdrawn
		}
		if offer.Name == "PLAIN" && differs(config.JAASKey) {
			modules, _ := s.jaasModules(next, l.Name, offer.Name) // an invalid config admits nobody
			for _, user := range sasl.ChangedPlainUsers(offer.Mechanism, plainPasswords(modules)) {
				denied[access{l.Name, offer.Name, user}] = errWithdrawn
			}
		}
	}
	return denied
}

// revoked returns why a client of a listener may no longer be served, or nil. The login is zero before authentication.
func (s *Set) revoked(listener string, login sasl.Login) error {
	if denied := s.withdrawn.Load(); denied != nil {
		for _, a := range []access{{listener, "", ""}, {listener, login.Mechanism, ""},
			{listener, login.Mechanism, login.User}} {
			if err := (*denied)[a]; err != nil {
				return err
			}
		}
	}
	return s.mechanisms.users.revoked(login)
}
