//go:build oracle

package cluster

import (
	"slices"
	"sync"
	"testing"
)

// network has a proxy in front of each listener to which other nodes connect. A cut holds bytes back and delivers
// them when it heals, as TCP does after lost packets. Nodes therefore also meet requests and answers that are stale.
type network struct {
	mu      sync.Mutex
	changed *sync.Cond
	cuts    map[link]traffic
	pids    map[int32]int   // by node id
	sent    map[link][]byte // see lastSent
}

// link leads from one node to another.
type link struct{ from, to int32 }

// traffic is a set of the things that pass over a link.
type traffic int

const (
	toBroker     traffic = 1 << iota // the connections that from opens to the broker, with their answers
	toController                     // those that it opens to the controller
	outgoing                         // the bytes that from writes, whoever has opened the connection
)

func newNetwork(t testing.TB) *network {
	w := &network{cuts: map[link]traffic{}, pids: map[int32]int{}}
	w.changed = sync.NewCond(&w.mu)
	t.Cleanup(w.Heal)
	return w
}

// Cut stalls the connections that from opens to the other nodes. Those that they open to from keep working.
func (w *network) Cut(from *Node, to ...*Node) { w.hold(toBroker|toController, from, to) }

// CutQuorum is Cut for the controllers' listeners alone.
func (w *network) CutQuorum(from *Node, to ...*Node) { w.hold(toController, from, to) }

// Mute holds back the requests and the answers of from. It still gets what the other nodes send.
func (w *network) Mute(from *Node, to ...*Node) { w.hold(outgoing, from, to) }

func (w *network) hold(held traffic, from *Node, to []*Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range to {
		if n != from {
			w.cuts[link{from.ID, n.ID}] |= held
		}
	}
}

// Isolate cuts a node from all others, in both directions. Clients still reach it.
func (w *network) Isolate(n *Node) {
	for _, other := range n.cluster.Nodes() {
		w.Cut(n, other)
		w.Cut(other, n)
	}
}

// Heal ends all cuts.
func (w *network) Heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cuts)
	w.changed.Broadcast()
}

// reaches reports whether a node gets answers from a controller.
func (w *network) reaches(from, controller *Node) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := link{from.ID, controller.ID}
	return !w.holds(l, toController, true) && !w.holds(l, toController, false)
}

// holds reports whether the requests, or else the answers, of a connection to a listener must wait.
func (w *network) holds(l link, listener traffic, requests bool) bool {
	writer := l
	if !requests {
		writer = link{l.to, l.from}
	}
	return w.cuts[l]&listener != 0 || w.cuts[writer]&outgoing != 0
}

// lastSent returns the last bytes that one node has written to another. Usually they are one request. The first
// call starts the recording.
func (w *network) lastSent(from, to *Node) []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.sent == nil {
		w.sent = map[link][]byte{}
	}
	return w.sent[link{from.ID, to.ID}]
}

// started lets a node's proxies accept connections until its process ends. Then they refuse, as its own ports do.
func (w *network) started(t testing.TB, n *Node) {
	process := n.Process
	w.mu.Lock()
	w.pids[n.ID] = process.PID()
	w.mu.Unlock()
	for _, p := range n.proxies {
		l := p.open(t)
		go func() {
			<-process.Ended()
			l.Close()
		}()
	}
}

// pass waits while a connection is cut, and reports whether it still exists. It asks for the origin only if that
// matters. The request is nil for an answer.
func (w *network) pass(origin func() (int32, bool), to *proxy, request []byte) bool {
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

func (w *network) watches(node int32) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for l, held := range w.cuts {
		if l.to == node || l.from == node && held&outgoing != 0 {
			return true
		}
	}
	return w.sent != nil
}
