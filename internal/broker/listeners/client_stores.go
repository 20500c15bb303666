package listeners

import (
	"crypto/tls"
	"slices"
	"sync/atomic"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/security/keystore"
	"tidemark/internal/security/secretfile"
)

// clientStores holds the certificates with which this node connects to one listener of other nodes.
type clientStores struct {
	opts     *Options
	listener string
	current  atomic.Pointer[keystore.Client]
	settings keystore.Settings // those of current; guarded by tlsListeners.mu
}

// addClientStores loads the certificates for connections to a listener of other nodes, and keeps them up to date. The
// result returns the TLS config for a host.
func (s *Set) addClientStores(listener string) (func(host string) *tls.Config, error) {
	c := &clientStores{opts: &s.opts, listener: listener}
	settings := c.settingsOf(s.opts.Config())
	loaded, err := keystore.NewClient(settings, secretfile.Read, time.Now)
	if err != nil {
		return nil, err
	}
	s.tls.mu.Lock()
	defer s.tls.mu.Unlock()
	c.use(loaded, settings)
	s.tls.dialers = append(s.tls.dialers, c)
	s.tls.betweenNodes = append(s.tls.betweenNodes, listener)
	s.watchStores(listener)
	return func(host string) *tls.Config { return c.current.Load().ForHost(host) }, nil
}

func (c *clientStores) settingsOf(node *config.Node) keystore.Settings {
	return keystore.Settings(node.OfListener(c.listener).Raw).WithSystemProperties(c.opts.SystemProperties)
}

func (c *clientStores) use(next *keystore.Client, settings keystore.Settings) {
	c.settings = settings
	if previous := c.current.Swap(next); previous == nil || !slices.Equal(previous.Warnings(), next.Warnings()) {
		for _, warning := range next.Warnings() {
			c.opts.Log.Warn(warning, "connections_to", c.listener)
		}
	}
}

func (c *clientStores) plan(node *config.Node) renewal {
	current, settings := c.current.Load().Loaded(), c.settingsOf(node)
	r := renewal{listener: c.listener, files: current.ChangedFiles(settings, secretfile.Read)}
	if r.files == nil && settings.Equal(c.settings) {
		return r
	}
	client, err := keystore.NewClient(settings, secretfile.Read, time.Now)
	if err != nil {
		r.err = err
		return r
	}
	next, now := client.Loaded(), time.Now()
	r.err = current.CheckChains(next, now)
	if err := next.TrustedBy(next, now); r.err == nil && err != nil && current.TrustedBy(current, now) == nil {
		r.err = rejectedByItself(err)
	}
	r.apply = func() { c.use(client, settings) }
	return r
}
