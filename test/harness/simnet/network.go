// Package simnet is a TCP network in memory, for tests that run whole nodes in a bubble of testing/synctest.
//
// A [Network] has hosts, a [Host] has processes, and a [Process] has sockets. As in TCP, a network partition loses
// nothing: it holds bytes back and delivers them when it heals, so nodes also receive stale requests and responses.
// Bandwidth is unlimited, and an open connection never times out by itself.
//
// The clock of a bubble stops while any goroutine waits for a sync.Mutex. So if a test hangs without using the CPU,
// look for a mutex that is held during a wait for the network or a timer.
package simnet

import (
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// drainTime is longer than any timeout for which a goroutine may still wait at the end of a test.
const drainTime = 10 * time.Minute

// Network connects hosts. It is safe for concurrent use within its bubble.
type Network struct {
	client *Process

	mu      sync.Mutex // guards the fields below, and all hosts, processes and sockets
	changed signal     // for Dial and Accept
	hosts   []*Host
	conns   map[*conn]bool // the open ends
	latency time.Duration
	held    map[link]bool
	blocked map[route]bool
	observe func(from, to *Host, port int, request []byte)
	delays  map[*Host]time.Duration // see DelayAccepts
	opened  map[link]int            // see Opened
}

// link is one direction between two hosts.
type link struct{ from, to *Host }

// route describes the connections that one host opens to a port of another.
type route struct {
	link
	port int
}

const anyPort = 0

// Run runs a test in a new bubble with a new network.
func Run(t *testing.T, test func(*testing.T, *Network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, New(t)) })
}

// New returns a network with a latency of one millisecond. It must be called in a bubble. At the end of the test it
// kills all processes and lets time pass, because a bubble fails if it ends with a sleeping goroutine.
func New(t testing.TB) *Network {
	n := &Network{conns: map[*conn]bool{}, latency: time.Millisecond, held: map[link]bool{}, blocked: map[route]bool{},
		delays: map[*Host]time.Duration{}, opened: map[link]int{}}
	n.changed.L = &n.mu
	n.client = n.Host("client").NewProcess()
	t.Cleanup(func() {
		n.update(func() {
			for _, h := range n.hosts {
				h.killAll()
			}
		})
		time.Sleep(drainTime)
	})
	return n
}

// Client returns a process on the host "client", for the connections of the test itself.
func (n *Network) Client() *Process { return n.client }

// SetLatency sets the time that bytes take in one direction. With zero, the clock stops for as long as two processes
// exchange messages without a pause.
func (n *Network) SetLatency(d time.Duration) { n.update(func() { n.latency = d }) }

// Observe has f called before each write by the side that opened a connection. f may change the network, and must not
// keep request.
func (n *Network) Observe(f func(from, to *Host, port int, request []byte)) {
	n.update(func() { n.observe = f })
}

// DelayAccepts makes a host slow to accept the connections that are opened from now on, as an overloaded server is. The
// TCP handshake completes as usual.
func (n *Network) DelayAccepts(h *Host, d time.Duration) { n.update(func() { n.delays[h] = d }) }

// ResetIncoming resets the connections that other hosts have opened to a host.
func (n *Network) ResetIncoming(h *Host) {
	n.update(func() {
		for c := range n.conns {
			if c.route.to == h && c.route.from != h {
				c.end, c.endArrival = syscall.ECONNRESET, time.Now()
			}
		}
	})
}

// Opened returns the number of connections that one host has opened to another so far.
func (n *Network) Opened(from, to *Host) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.opened[link{from, to}]
}

// Partition holds back all bytes between two hosts.
func (n *Network) Partition(a, b *Host) {
	n.update(func() { n.held[link{a, b}], n.held[link{b, a}] = true, true })
}

// Disconnect partitions a host from all others.
func (n *Network) Disconnect(h *Host) {
	n.update(func() {
		for _, other := range n.hosts {
			n.held[link{h, other}], n.held[link{other, h}] = true, true
		}
	})
}

// PartitionOneWay holds back the bytes that one host sends to another. It still receives on open connections, but
// neither host can open a new one.
func (n *Network) PartitionOneWay(from, to *Host) { n.update(func() { n.held[link{from, to}] = true }) }

// BlockConnections holds back both directions of the present and future connections that one host opens to these
// ports of another, or to all ports if none is given. Connections that the other host opens keep working.
func (n *Network) BlockConnections(from, to *Host, ports ...int) {
	if len(ports) == 0 {
		ports = []int{anyPort}
	}
	n.update(func() {
		for _, port := range ports {
			n.blocked[route{link{from, to}, port}] = true
		}
	})
}

// Heal ends all partitions and blocks.
func (n *Network) Heal() {
	n.update(func() {
		clear(n.held)
		clear(n.blocked)
	})
}

// Reachable reports whether requests to a port and their responses get through, whether or not anything listens.
func (n *Network) Reachable(from, to *Host, port int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.reachable(route{link{from, to}, port})
}

func (n *Network) reachable(r route) bool {
	return n.passes(r, r.link) && n.passes(r, link{r.to, r.from})
}

// passes reports whether the bytes of a connection get through in one direction. A host always reaches itself.
func (n *Network) passes(r route, l link) bool {
	return l.from == l.to || !(l.from.off || l.to.off || n.held[l] || n.blocked[r] || n.blocked[route{r.link, anyPort}])
}

// update makes a change that may concern any socket.
func (n *Network) update(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	n.changed.Broadcast()
	for c := range n.conns {
		c.wake()
	}
}

// signal is a condition variable whose waits can have a time limit.
type signal struct{ sync.Cond }

// waitUntil waits for a broadcast, or for the first of the times that lie in the future.
func (s *signal) waitUntil(times ...time.Time) {
	now := time.Now()
	if times = slices.DeleteFunc(times, func(at time.Time) bool { return !at.After(now) }); len(times) > 0 {
		defer time.AfterFunc(slices.MinFunc(times, time.Time.Compare).Sub(now), s.lockAndBroadcast).Stop()
	}
	s.Wait()
}

func (s *signal) lockAndBroadcast() {
	s.L.Lock()
	defer s.L.Unlock()
	s.Broadcast()
}

// reached is false for the zero time.
func reached(at time.Time) bool { return !at.IsZero() && !at.After(time.Now()) }
