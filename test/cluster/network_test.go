//go:build cluster

package cluster

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
	w := &network{cuts: map[link]bool{}, pids: map[int32]int{}, sent: map[link][]byte{}}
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

// lastSent returns the last bytes that one node has written to another. Usually they are one request.
func (w *network) lastSent(from, to *Node) []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.sent[link{from.ID, to.ID}])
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
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go w.serve(conn, n)
		}
	}()
}

func (w *network) serve(in net.Conn, to *Node) {
	defer in.Close()
	out, err := net.Dial("tcp", to.innerAddr)
	if err != nil {
		return
	}
	defer out.Close()
	for range 3 { // a listing in /proc can miss a socket while others open and close
		if from, ok := w.origin(in); ok {
			go w.carry(link{from, to.ID}, in, out, false)
			w.carry(link{from, to.ID}, out, in, true)
			return
		}
	}
}

func (w *network) carry(l link, dst, src net.Conn, requests bool) {
	defer dst.Close()
	buf := make([]byte, 32<<10)
	for {
		n, err := src.Read(buf)
		w.mu.Lock()
		if requests {
			w.sent[l] = append(w.sent[l][:0], buf[:n]...)
		}
		for w.cuts[l] {
			w.changed.Wait()
		}
		w.mu.Unlock()
		if _, failed := dst.Write(buf[:n]); failed != nil || err != nil {
			return
		}
	}
}

// origin finds the node that opened a connection, by looking for the socket among the descriptors of each node.
func (w *network) origin(conn net.Conn) (id int32, ok bool) {
	socket := remoteSocket(conn)
	w.mu.Lock()
	pids := maps.Clone(w.pids)
	w.mu.Unlock()
	for id, pid := range pids {
		descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
		for _, path := range descriptors {
			if target, err := os.Readlink(path); err == nil && target == socket {
				return id, true
			}
		}
	}
	return 0, false
}

// remoteSocket returns the name that /proc gives to the other end of a loopback connection, or "" if it is closed.
func remoteSocket(conn net.Conn) string {
	port := func(a net.Addr) string { return fmt.Sprintf(":%04X", a.(*net.TCPAddr).Port) }
	theirs, ours := port(conn.RemoteAddr())+" ", port(conn.LocalAddr())
	for _, path := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, _ := os.ReadFile(path) // a system without IPv6 has only the first
		for line := range strings.Lines(string(table)) {
			if !strings.Contains(line, theirs) {
				continue
			}
			if f := strings.Fields(line); strings.HasSuffix(f[2], ours) && f[9] != "0" {
				return "socket:[" + f[9] + "]"
			}
		}
	}
	return ""
}
