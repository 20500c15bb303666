package peer

import (
	"cmp"
	"slices"
	"time"

	"tidemark/internal/base/locks"
)

// keepTime is how long a setup continues after its request has ended, and waits for another request. It is the default
// of Kafka's socket.connection.setup.timeout.max.ms.
const keepTime = 30 * time.Second

// Setups holds the connection setups whose requests have timed out or were canceled, until another request to the same
// address takes them over. The zero value is ready to use. It is safe for concurrent use.
type Setups struct {
	mu     locks.Mutex
	kept   map[destination][]*keptSetup
	closed bool
}

// destination holds what may differ between the connections that share a Setups.
type destination struct {
	address            string
	receiveBufferBytes int
}

func (c *Conn) destination() destination { return destination{c.address, c.dialer.ReceiveBufferBytes} }

type keptSetup struct {
	*setup
	expiry *time.Timer
}

// keepSetup passes the ownership of a setup to the connection's Setups.
func (c *Conn) keepSetup(s *setup) {
	now := c.dialer.Clock()
	if s.expires.IsZero() {
		s.expires = now.Add(keepTime)
	}
	if !c.setups.add(c.destination(), &keptSetup{setup: s}, s.expires.Sub(now)) {
		s.discard()
	}
}

// add reports false after Close.
func (all *Setups) add(to destination, k *keptSetup, lifetime time.Duration) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.closed {
		return false
	}
	if all.kept == nil {
		all.kept = map[destination][]*keptSetup{}
	}
	all.kept[to] = append(all.kept[to], k)
	k.expiry = time.AfterFunc(lifetime, func() {
		all.mu.Lock()
		owned := all.remove(to, k)
		all.mu.Unlock()
		if owned {
			k.discard()
		}
	})
	return true
}

// take removes and returns the setup that has got furthest, or nil.
func (all *Setups) take(to destination) *setup {
	all.mu.Lock()
	defer all.mu.Unlock()
	for len(all.kept[to]) > 0 {
		k := slices.MaxFunc(all.kept[to], func(a, b *keptSetup) int { return cmp.Compare(a.steps.Load(), b.steps.Load()) })
		all.remove(to, k)
		if !k.finished() || k.err == nil {
			return k.setup
		}
	}
	return nil
}

// remove reports whether the setup was still kept. The caller holds mu.
func (all *Setups) remove(to destination, k *keptSetup) bool {
	i := slices.Index(all.kept[to], k)
	if i < 0 {
		return false
	}
	k.expiry.Stop()
	all.kept[to] = slices.Delete(all.kept[to], i, i+1)
	if len(all.kept[to]) == 0 {
		delete(all.kept, to)
	}
	return true
}

// Close ends the kept setups and closes their sockets. From then on, a setup ends with its request.
func (all *Setups) Close() {
	all.mu.Lock()
	kept := all.kept
	all.kept = nil
	all.closed = true
	all.mu.Unlock()
	for _, list := range kept {
		for _, k := range list {
			k.expiry.Stop()
			k.discard()
		}
	}
}
