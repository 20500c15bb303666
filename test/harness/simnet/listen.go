package simnet

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// port is a listening socket.
type port struct {
	owner   *Process
	at      netip.AddrPort
	backlog []*conn
	handles int
}

// listener is a handle of a port.
type listener struct {
	*port
	closed bool
}

// portAt returns an open port that overlaps with an address, or nil.
func (h *Host) portAt(at netip.AddrPort) *port {
	for _, p := range h.ports {
		if p.at == at || p.at.Port() == at.Port() && (p.at.Addr().IsUnspecified() || at.Addr().IsUnspecified()) {
			return p
		}
	}
	return nil
}

// Listen implements network.Network.
func (p *Process) Listen(ctx context.Context, address string) (l net.Listener, err error) {
	err = p.bind(ctx, address, func(at netip.AddrPort) {
		open := &port{owner: p, at: at, handles: 1}
		l, p.host.ports = &listener{port: open}, append(p.host.ports, open)
	})
	return l, err
}

// Probe implements network.Network.
func (p *Process) Probe(ctx context.Context, address string) error {
	return p.bind(ctx, address, func(netip.AddrPort) {})
}

// bind calls use under the lock if the process may listen on an address.
func (p *Process) bind(ctx context.Context, address string, use func(netip.AddrPort)) error {
	at, err := p.resolve(ctx, address)
	if err != nil {
		return opError("listen", at, err)
	}
	h, ip := p.host, at.Addr()
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if at.Port() == 0 {
		at = netip.AddrPortFrom(ip, h.ephemeralPort())
	}
	switch {
	case p.dead:
		return opError("listen", at, net.ErrClosed)
	case ip != h.IP && !ip.IsLoopback() && !ip.IsUnspecified():
		return opError("listen", at, syscall.EADDRNOTAVAIL)
	case h.portAt(at) != nil:
		return opError("listen", at, syscall.EADDRINUSE)
	}
	use(at)
	return nil
}

// Duplicate implements network.Network.
func (p *Process) Duplicate(l net.Listener) (net.Listener, error) {
	open := l.(*listener).port
	p.host.network.update(func() { open.handles++ })
	return &listener{port: open}, nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

func (l *listener) Accept() (net.Conn, error) {
	n := l.owner.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	for !l.closed && !l.owner.dead {
		var next time.Time
		if len(l.backlog) > 0 && !l.owner.paused {
			next = l.backlog[0].acceptable
		}
		if reached(next) {
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		}
		n.changed.waitUntil(next)
	}
	return nil, opError("accept", l.at, net.ErrClosed)
}

func (l *listener) Close() error {
	h := l.owner.host
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if l.closed {
		return opError("close", l.at, net.ErrClosed)
	}
	l.closed = true
	h.network.changed.Broadcast()
	if l.handles--; l.handles == 0 {
		h.ports = slices.DeleteFunc(h.ports, func(open *port) bool { return open == l.port })
		for _, c := range l.backlog {
			c.close(syscall.ECONNRESET)
		}
	}
	return nil
}
