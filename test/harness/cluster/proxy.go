package cluster

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"sync"
	"testing"
	"time"
)

// proxy stands in front of one listener of a node.
type proxy struct {
	network      *proxyNetwork
	node         int32
	listener     traffic // toBroker or toController
	addr, target string
	socket       net.Listener
}

func (w *proxyNetwork) newProxy(t testing.TB, node int32, listener traffic, addr, target string) *proxy {
	p := &proxy{network: w, node: node, listener: listener, addr: addr, target: target}
	p.open(t)
	t.Cleanup(func() { p.socket.Close() })
	return p
}

// open replaces the socket on which the proxy listens.
func (p *proxy) open(t testing.TB) (socket net.Listener) {
	if p.socket != nil {
		p.socket.Close()
	}
	Retry(t, "a proxy's port", func(context.Context) (err error) { // a child holds the old socket between fork and exec
		socket, err = net.Listen("tcp", p.addr)
		return err
	})
	p.socket = socket
	go func() {
		for {
			conn, err := socket.Accept()
			if err != nil {
				return
			}
			go p.serve(conn)
		}
	}()
	return socket
}

func (p *proxy) serve(in net.Conn) {
	defer in.Close()
	out, err := net.Dial("tcp", p.target)
	if err != nil {
		return
	}
	defer out.Close()
	origin := sync.OnceValues(func() (int32, bool) { return p.network.origin(in) })
	latency := func() time.Duration { return p.network.latency(origin, p) }
	go carry(&delayedWriter{dst: in, latency: latency}, out,
		func([]byte) bool { return p.network.pass(origin, p, nil) })
	carry(&delayedWriter{dst: out, latency: latency}, in,
		func(request []byte) bool { return p.network.pass(origin, p, request) })
}

func carry(dst io.WriteCloser, src io.Reader, pass func([]byte) bool) {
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

// origin returns the node that opened a connection, or false if it has closed its end.
//
// It must be fast. A node that waits too long opens another connection, which waits again, and on a busy machine
// isolating one node would then isolate them all. That rules out /proc/net/tcp, which lists every socket of the
// machine.
func (w *proxyNetwork) origin(conn net.Conn) (int32, bool) {
	inode, err := peerInode(conn)
	if err != nil {
		panic(fmt.Sprintf("cannot ask the kernel for the other end of a connection: %v", err))
	}
	if inode == 0 {
		return 0, false
	}
	w.mu.Lock()
	pids := maps.Clone(w.pids)
	w.mu.Unlock()
	socket := fmt.Sprintf("socket:[%d]", inode)
	for id, pid := range pids {
		dir := fmt.Sprintf("/proc/%d/fd/", pid)
		descriptors, _ := os.ReadDir(dir) // the process may have ended
		for _, d := range descriptors {
			if target, _ := os.Readlink(dir + d.Name()); target == socket {
				return id, true
			}
		}
	}
	return 0, false
}
