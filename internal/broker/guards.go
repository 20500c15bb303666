package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

// maxNamed limits how many keys get a warning of their own for the same problem.
const maxNamed = 20

// warnOfConfigs logs the static configs that have no effect.
func (b *Broker) warnOfConfigs() {
	b.warnOfKeys("config is not known and has no effect", b.static.Unknown(), config.Suggest)
	b.warnOfKeys("config has no effect: the feature is not supported", b.static.WithoutEffect(), noSuggestion)
	b.warnOfKeys("tidemark.without.guards lists a key that needs no waiver: it is misspelled, or the protection is "+
		"supported",
		b.static.UnknownWithoutGuards(), noSuggestion)
}

func noSuggestion(string) string { return "" }

// warnOfKeys logs message for each of the first maxNamed keys, and then the number of remaining keys.
func (b *Broker) warnOfKeys(message string, keys []string, meant func(key string) string) {
	for _, key := range keys[:min(len(keys), maxNamed)] {
		if other := meant(key); other != "" {
			b.log.Warn(message, "key", key, "did_you_mean", other)
		} else {
			b.log.Warn(message, "key", key)
		}
	}
	if more := len(keys) - maxNamed; more > 0 {
		b.log.Warn(message, "more_keys", more)
	}
}

// checkGuards refuses to start if the configs ask for a protection that Tidemark lacks. If tidemark.without.guards
// waives the protection, it only warns.
func (b *Broker) checkGuards(asked []config.Guard) error {
	if b.readOnly() || b.member != nil && b.control == nil { // the controllers apply the policies for changes
		asked = slices.DeleteFunc(asked, func(g config.Guard) bool { return g.ChangesOnly })
	}
	given, err := b.static.WithoutGuards(asked)
	for _, g := range given {
		b.log.Warn("running without a configured protection, as tidemark.without.guards allows",
			"key", g.Key, "without_it",
			g.Lost)
	}
	return err
}

// checkStoredGuards runs checkGuards for the configs and ACLs in the metadata log, before anything is written or a
// listener is opened.
func (b *Broker) checkStoredGuards(image *metadata.Image) error {
	cluster := image.Config(metadata.ClusterConfigs).Map()
	own := image.Config(metadata.ConfigResource{Type: metadata.ResourceBroker,
		Name: strconv.Itoa(int(b.config().NodeID))}).Map()
	node, asked := b.static, []config.Guard(nil)
	if b.readOnly() {
		b.warnOfKeys("stored config has no effect on a read-only broker: to apply it, pass it with --set",
			config.SecurityKeys(own), noSuggestion)
	} else {
		node, _ = b.static.WithDynamic(cluster, own)
		asked = b.static.DynamicGuards(cluster, own)
	}
	asked = append(asked, b.ignoredACLs(node, image)...)
	if err := b.checkGuards(asked); err != nil {
		return err
	}
	return b.checkListeners(node)
}

// ignoredACLs returns a guard if stored ACLs have no authorizer and other machines can connect. On loopback it warns.
func (b *Broker) ignoredACLs(node *config.Node, image *metadata.Image) []config.Guard {
	acls := count(image.ACLs())
	if acls == 0 || b.authorizer.UsesACLs() {
		return nil
	}
	const enable = "authorizer.class.name=" + config.StandardAuthorizer
	open := node.Broker().ClientListeners()
	if b.control != nil {
		open = node.Broker().Listeners
	}
	for _, l := range open {
		if !l.Local() {
			return []config.Guard{{Key: config.ACLs, Lost: fmt.Sprintf("the ACLs in the metadata log (%d) have no "+
				"effect, and other machines can reach listener %s; to enforce the ACLs, set %s", acls, l.Name, enable)}}
		}
	}
	b.log.Warn("there is no authorizer: the ACLs in the metadata log have no effect", "acls", acls, "add", enable)
	return nil
}

// checkFound runs checkStoredGuards for the metadata log of a read-only broker.
func (b *Broker) checkFound(context.Context) error { return b.checkStoredGuards(b.found.stored) }

// warnOfUsers logs credentials that the metadata holds but the broker does not enforce, and the reverse.
func (b *Broker) warnOfUsers(context.Context) error {
	if b.controllerOnly() {
		return nil
	}
	image, listeners := b.expected, b.config().ClientListeners()
	if !slices.ContainsFunc(listeners, b.worksWithoutSCRAM) && count(image.ScramCredentials()) == 0 {
		b.log.Warn("all listeners need a SCRAM login, but there is no user: create one with kafka-configs through a " +
			"PLAINTEXT listener on loopback, or format an empty directory with kafka-storage format --add-scram")
	}
	if slices.ContainsFunc(listeners, config.Listener.UsesSASL) {
		return nil
	}
	warn := func(what string, number int) {
		if number > 0 {
			b.log.Warn(what, "number", number)
		}
	}
	warn("SCRAM credentials are stored, but clients do not have to log in", count(image.ScramCredentials()))
	warn("delegation tokens are stored, but clients do not have to log in", count(image.DelegationTokens()))
	return nil
}

func (b *Broker) worksWithoutSCRAM(l config.Listener) bool {
	return !l.UsesSASL() || slices.ContainsFunc(b.node.Load().OfListener(l.Name).List(config.MechanismsKey),
		func(mechanism string) bool { return !strings.HasPrefix(mechanism, "SCRAM-") })
}

// checkListeners refuses configs that leave no listener to open.
func (b *Broker) checkListeners(node *config.Node) error {
	if len(node.Broker().ClientListeners()) > 0 || b.controllerOnly() {
		return nil
	}
	return errors.New("listeners has only listeners of the controller: add one for clients, or pass " +
		"--listen 127.0.0.1:9092")
}

func count[T any](all func(yield func(T) bool)) (n int) {
	for range all {
		n++
	}
	return n
}
