package cluster

import (
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// proxyNetwork has a proxy in front of each listener to which other nodes connect.
type proxyNetwork struct {
	latencyNanos atomic.Int64

	mu      sync.Mutex
	changed *sync.Cond
	cuts    map[link]traffic
	pids    map[int32]int   // by node id
	sent    map[link][]byte // see Cluster.LastSent
	proxies map[*Node][]*proxy
}

// link leads from one node to another.
type link struct{ from, to int32 }

func newProxyNetwork(t testing.TB) *proxyNetwork {
	w := &proxyNetwork{cuts: map[link]traffic{}, pids: map[int32]int{}, proxies: map[*Node][]*proxy{}}
	w.changed = sync.NewCond(&w.mu)
	t.Cleanup(w.heal)
	return w
}

func (w *proxyNetwork) hold(held traffic, from, to *Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cuts[link{from.ID, to.ID}] |= held
}

func (w *proxyNetwork) heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cuts)
	w.changed.Broadcast()
}

func (w *proxyNetwork) setLatency(oneWay time.Duration) { w.latencyNanos.Store(int64(oneWay)) }

// latency returns the one-way delay of a connection. A node reaches itself without a delay.
func (w *proxyNetwork) latency(origin func() (int32, bool), to *proxy) time.Duration {
	if nanos := w.latencyNanos.Load(); nanos > 0 {
		if from, _ := origin(); from != to.node {
			return time.Duration(nanos)
		}
	}
	return 0
}

func (w *proxyNetwork) reaches(from, controller *Node) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := link{from.ID, controller.ID}
	return !w.holds(l, toController, true) && !w.holds(l, toController, false)
}

// holds reports whether the requests, or else the responses, of a connection to a listener must wait.
func (w *proxyNetwork) holds(l link, listener traffic, requests bool) bool {
	writer := l
	if !requests {
		writer = link{l.to, l.from}
	}
	return w.cuts[l]&listener != 0 || w.cuts[writer]&outgoing != 0
}

func (w *proxyNetwork) lastSent(from, to *Node) []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.sent == nil {
		w.sent = map[link][]byte{}
	}
	return w.sent[link{from.ID, to.ID}]
}

// started lets a node's proxies accept connections until its process ends. Then they refuse, as its own ports do.
func (w *proxyNetwork) started(t testing.TB, n *Node) {
	pid, exited := os.Getpid(), n.Exited()
	if p := n.Process(); p != nil {
		pid = p.PID()
	}
	w.mu.Lock()
	w.pids[n.ID] = pid
	w.mu.Unlock()
	for _, p := range w.proxies[n] {
		l := p.open(t)
		go func() {
			<-exited
			l.Close()
		}()
	}
}

// pass waits while a connection is cut, and reports whether it still exists. It asks for the origin only if that
// matters. The request is nil for a response.
func (w *proxyNetwork) pass(origin func() (int32, bool), to *proxy, request []byte) bool {
	if !w.watches(to.node) {
		return true
	}
	from, open := origin()
	l := link{from, to.node}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.sent != nil && request != nil {
		w.sent[l] = slices.Clone(request)
	}
	for w.holds(l, to.listener, request != nil) {
		w.changed.Wait()
	}
	return open
}

func (w *proxyNetwork) watches(node int32) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for l, held := range w.cuts {
		if l.to == node || l.from == node && held&outgoing != 0 {
			return true
		}
	}
	return w.sent != nil
}
