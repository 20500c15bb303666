//go:build cluster

package cluster

import (
	"net"
	"slices"
	"sync"
	"testing"
)

// network has a proxy in front of each node, through which the other nodes connect. A cut holds bytes back and delivers
// them when it heals, as TCP does after lost packets. Nodes therefore also meet requests and answers that are stale.
type network struct {
	mu      sync.Mutex
	changed *sync.Cond
	cuts    map[link]bool
	pids    map[int32]int   // by node id
	sent    map[link][]byte // see lastSent
}

// link stands for all connections that one node opens to another.
type link struct{ from, to int32 }

func newNetwork(t testing.TB) *network {
	w := &network{cuts: map[link]bool{}, pids: map[int32]int{}}
	w.changed = sync.NewCond(&w.mu)
	t.Cleanup(w.Heal)
	return w
}

// Cut stalls the connections that from opens to the other nodes. Those that they open to from keep working.
func (w *network) Cut(from *Node, to ...*Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range to {
		w.cuts[link{from.ID, n.ID}] = n != from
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

func (w *network) isCut(from, to *Node) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cuts[link{from.ID, to.ID}]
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

func (w *network) started(n *Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pids[n.ID] = n.PID()
}

func (w *network) listen(t testing.TB, n *Node) {
	l, err := net.Listen("tcp", n.proxyAddr)
	must(t, err)
	t.Cleanup(func() { l.Close() })
	id := n.ID
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go w.serve(conn, id, n.innerAddr)
		}
	}()
}

func (w *network) serve(in net.Conn, id int32, addr string) {
	defer in.Close()
	out, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer out.Close()
	origin := sync.OnceValues(func() (int32, bool) { return w.origin(in) })
	go carry(in, out, func([]byte) bool { return w.pass(origin, id, nil) })
	carry(out, in, func(request []byte) bool { return w.pass(origin, id, request) })
}

func carry(dst, src net.Conn, pass func([]byte) bool) {
	defer dst.Close()
	buf := make([]byte, 32<<10)
	for {
		n, err := src.Read(buf)
		if !pass(buf[:n]) {
			return
		}
		if _, failed := dst.Write(buf[:n]); failed != nil || err != nil {
			return
		}
	}
}

// pass waits while a connection is cut, and reports whether it still exists. It asks for the origin only if that
// matters.
func (w *network) pass(origin func() (int32, bool), to int32, request []byte) bool {
	if !w.watches(to) {
		return true
	}
	from, open := origin()
	l := link{from, to}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.sent != nil && request != nil {
		w.sent[l] = slices.Clone(request)
	}
	for w.cuts[l] {
		w.changed.Wait()
	}
	return open
}

func (w *network) watches(to int32) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for l := range w.cuts {
		if l.to == to {
			return true
		}
	}
	return w.sent != nil
}
