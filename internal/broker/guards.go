package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"tidemark/internal/config"
	"tidemark/internal/metadata"
)

// maxNamed is how many keys of one kind a start warns of one by one.
const maxNamed = 20

// warnOfConfigs names the static configs that have no effect.
func (b *Broker) warnOfConfigs() {
	b.warnOfKeys("config is not known and has no effect", b.static.Unknown(), config.Suggest)
	none := func(string) string { return "" }
	b.warnOfKeys("config has no effect: what it is about is not built", b.static.WithoutEffect(), none)
	b.warnOfKeys("tidemark.without.guards names what is no missing protection: it is misspelt, or built",
		b.static.UnknownWithoutGuards(), none)
}

// warnOfKeys says the same of each key, and of many how many there are.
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

// checkGuards refuses to start without protection that the configs ask for and that is not built. It warns of that
// which tidemark.without.guards gives up.
func (b *Broker) checkGuards(asked []config.Guard) error {
	if b.readOnly() {
		asked = slices.DeleteFunc(asked, func(g config.Guard) bool { return g.ChangesOnly })
	}
	given, err := b.static.WithoutGuards(asked)
	for _, g := range given {
		b.log.Warn("protection is asked for and missing, as tidemark.without.guards allows", "key", g.Key, "without_it",
			g.Lost)
	}
	return err
}

// checkStoredGuards does so for what the metadata log asks for, before anything is written or opened.
func (b *Broker) checkStoredGuards(image *metadata.Image) error {
	cluster := image.Config(metadata.ClusterConfigs).Map()
	own := image.Config(metadata.ConfigResource{Type: metadata.ResourceBroker,
		Name: strconv.Itoa(int(b.config().NodeID))}).Map()
	node, asked := b.static, []config.Guard(nil)
	if !b.readOnly() { // which does not heed how the node was reached
		node, _ = b.static.WithDynamic(cluster, own)
		asked = b.static.DynamicGuards(cluster, own)
	}
	listeners := node.Broker().ClientListeners()
	open := slices.IndexFunc(listeners, func(l config.Listener) bool { return !l.Local() })
	if acls := count(image.ACLs()); acls > 0 && open >= 0 {
		asked = append(asked, config.Guard{Key: config.ACLs, Lost: fmt.Sprintf("the ACLs in the metadata log (%d) have "+
			"no effect, and other machines can reach listener %s (--listen 127.0.0.1:9092 keeps them out)", acls,
			listeners[open].Name)})
	} else if acls > 0 {
		b.log.Warn("there is no authorizer: the ACLs in the metadata log have no effect", "acls", acls)
	}
	if err := b.checkGuards(asked); err != nil {
		return err
	}
	return checkListeners(node)
}

// checkFound does so for the metadata log among what is served read-only.
func (b *Broker) checkFound(context.Context) error { return b.checkStoredGuards(b.found.stored) }

// warnOfUsers names what the metadata holds of users and has no effect yet.
func (b *Broker) warnOfUsers(context.Context) error {
	image := b.quorum.Image()
	quotas := 0
	for q := range image.ClientQuotas() {
		if q.Entity[0].Type != "ip" {
			quotas++
		}
	}
	warn := func(what string, number int) {
		if number > 0 {
			b.log.Warn(what, "number", number)
		}
	}
	warn("SCRAM credentials are stored, and nobody has to log in", count(image.ScramCredentials()))
	warn("delegation tokens are stored, and nobody has to log in", count(image.DelegationTokens()))
	warn("quotas of users and clients are stored, and no request is throttled", quotas)
	return nil
}

// checkListeners refuses configs by which no listener would be opened.
func checkListeners(node *config.Node) error {
	if len(node.Broker().ClientListeners()) > 0 {
		return nil
	}
	return errors.New("every listener asks for SSL or SASL, which is not built, and stays closed: to open a plain one " +
		"for this machine, give --listen 127.0.0.1:9092")
}

func count[T any](all func(yield func(T) bool)) (n int) {
	for range all {
		n++
	}
	return n
}
