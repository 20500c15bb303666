package simnet

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"tidemark/internal/base/await"
)

// bufferBytes limits the bytes that one end has written and the other has not read.
const bufferBytes = 1 << 20

// conn is one end of a connection.
type conn struct {
	network *Network
	owner   *Process
	route   route
	at      netip.AddrPort
	peer    *conn
	dialed  bool // this end has opened the connection

	acceptable time.Time // when Accept may return this end

	writing await.Mutex // keeps the bytes of one Write together

	readable, writable          signal
	readDeadline, writeDeadline time.Time
	closed                      bool

	// What the peer has sent.
	inbox      []segment
	buffered   int
	end        error // io.EOF or ECONNRESET once the peer has closed
	endArrival time.Time
}

type segment struct {
	data    []byte
	arrival time.Time
}

func (p *Process) newConn(r route, at netip.AddrPort) *conn {
	n := p.host.network
	c := &conn{network: n, owner: p, route: r, at: at}
	c.readable.L, c.writable.L, n.conns[c] = &n.mu, &n.mu, true
	return c
}

// receives reports whether c can see what the peer has sent for this time of arrival.
func (c *conn) receives(arrival time.Time) bool {
	from, to := c.peer.owner, c.owner
	return reached(arrival) && !from.paused && !to.paused && c.network.passes(c.route, link{from.host, to.host})
}

func (c *conn) Read(p []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for {
		next := c.endArrival
		if len(c.inbox) > 0 {
			next = c.inbox[0].arrival
		}
		switch {
		case c.closed:
			return 0, opError("read", c.peer.at, net.ErrClosed)
		case len(p) == 0:
			return 0, nil
		case reached(c.readDeadline):
			return 0, opError("read", c.peer.at, os.ErrDeadlineExceeded)
		case !c.receives(next):
			c.readable.waitUntil(next, c.readDeadline)
		case len(c.inbox) > 0:
			return c.take(p), nil
		case errors.Is(c.end, io.EOF):
			return 0, io.EOF
		default:
			return 0, opError("read", c.peer.at, c.end)
		}
	}
}

// take moves the bytes that have arrived to p.
func (c *conn) take(p []byte) (n int) {
	for n < len(p) && len(c.inbox) > 0 && reached(c.inbox[0].arrival) {
		first := &c.inbox[0]
		copied := copy(p[n:], first.data)
		n += copied
		if first.data = first.data[copied:]; len(first.data) == 0 {
			c.inbox = c.inbox[1:]
		}
	}
	c.buffered -= n
	c.peer.writable.Broadcast()
	return n
}

func (c *conn) Write(p []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.report(p)
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for to := c.peer; n < len(p); {
		switch room := min(len(p)-n, bufferBytes-to.buffered); {
		case c.closed:
			return n, opError("write", to.at, net.ErrClosed)
		case reached(c.writeDeadline):
			return n, opError("write", to.at, os.ErrDeadlineExceeded)
		case c.receives(c.endArrival):
			return n, opError("write", to.at, syscall.EPIPE)
		case room == 0:
			c.writable.waitUntil(c.endArrival, c.writeDeadline)
		default:
			to.inbox = append(to.inbox, segment{slices.Clone(p[n : n+room]), time.Now().Add(c.network.latency)})
			to.buffered += room
			to.readable.Broadcast()
			n += room
		}
	}
	return n, nil
}

// report calls the function of [Network.Observe].
func (c *conn) report(p []byte) {
	c.network.mu.Lock()
	observe, closed := c.network.observe, c.closed
	c.network.mu.Unlock()
	if observe != nil && c.dialed && !closed {
		observe(c.route.from, c.route.to, c.route.port, p)
	}
}

func (c *conn) Close() error { return c.update("close", func() { c.close(io.EOF) }) }

// close lets the peer read what is in flight, and then end.
func (c *conn) close(end error) {
	if c.closed {
		return
	}
	c.closed = true
	delete(c.network.conns, c)
	c.peer.end, c.peer.endArrival = end, time.Now().Add(c.network.latency)
	c.wake()
	c.peer.wake()
}

func (c *conn) SetDeadline(at time.Time) error {
	return c.update("set", func() { c.readDeadline, c.writeDeadline = at, at })
}

func (c *conn) SetReadDeadline(at time.Time) error {
	return c.update("set", func() { c.readDeadline = at })
}

func (c *conn) SetWriteDeadline(at time.Time) error {
	return c.update("set", func() { c.writeDeadline = at })
}

// update makes a change to an open connection.
func (c *conn) update(op string, change func()) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.closed {
		return opError(op, c.peer.at, net.ErrClosed)
	}
	change()
	c.wake()
	return nil
}

func (c *conn) wake() {
	c.readable.Broadcast()
	c.writable.Broadcast()
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.at) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.peer.at) }
