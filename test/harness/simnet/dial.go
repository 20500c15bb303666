package simnet

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// connectTimeout is how long Linux tries to reach a silent host.
const connectTimeout = 127 * time.Second

// DialContext implements network.Network. It takes one round trip, or waits for the end of a partition.
func (p *Process) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	at, err := p.resolve(ctx, address)
	if err != nil {
		return nil, opError("dial", at, err)
	}
	if at.Addr().IsUnspecified() {
		at = netip.AddrPortFrom(loopback, at.Port())
	}
	n := p.host.network
	defer context.AfterFunc(ctx, n.changed.lockAndBroadcast)()
	n.mu.Lock()
	defer n.mu.Unlock()
	r := route{link{p.host, p.host}, int(at.Port())}
	if !at.Addr().IsLoopback() {
		r.to = n.find(at.Addr().String())
	}
	earliest, latest := time.Now().Add(2*n.latency), time.Now().Add(connectTimeout)
	for ; ; n.changed.waitUntil(earliest, latest) {
		switch {
		case ctx.Err() != nil:
			return nil, opError("dial", at, ctx.Err())
		case !reached(earliest):
		case p.dead:
			return nil, opError("dial", at, net.ErrClosed)
		case r.to == nil:
			return nil, opError("dial", at, syscall.EHOSTUNREACH)
		case !p.paused && n.reachable(r):
			return p.connect(r, at)
		case reached(latest):
			return nil, opError("dial", at, syscall.ETIMEDOUT)
		}
	}
}

func (p *Process) connect(r route, at netip.AddrPort) (net.Conn, error) {
	open := r.to.portAt(at)
	if open == nil {
		return nil, opError("dial", at, syscall.ECONNREFUSED)
	}
	source := p.host.IP
	if at.Addr().IsLoopback() {
		source = loopback
	}
	if at.Addr() == netip.IPv6Loopback() {
		source = at.Addr()
	}
	client, server := p.newConn(r, netip.AddrPortFrom(source, p.host.ephemeralPort())), open.owner.newConn(r, at)
	client.peer, server.peer, client.dialed = server, client, true
	n := p.host.network
	server.acceptable = time.Now().Add(n.delays[r.to])
	open.backlog = append(open.backlog, server)
	n.opened[r.link]++
	n.changed.Broadcast()
	return client, nil
}
