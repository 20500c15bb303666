package listeners

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"

	"tidemark/internal/base/network"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/serve/server"
)

// OpenIPv6Loopback opens the same port on ::1 for a socket on 127.0.0.1, because localhost usually resolves to both,
// and some clients give up if the address that they try refuses. It returns nil for any other socket, and if ::1 is not
// available.
func (s *Set) OpenIPv6Loopback(ctx context.Context, first net.Listener) net.Listener {
	bound := first.Addr().(*net.TCPAddr).AddrPort()
	at := netip.AddrPortFrom(netip.IPv6Loopback(), bound.Port())
	if bound.Addr().Unmap() != network.IPv4Loopback || s.isShared(bound.Port()) {
		return nil
	}
	second, err := s.opts.Network.Listen(ctx, at.String())
	if errors.Is(err, syscall.EADDRINUSE) {
		s.opts.Log.Warn("another program uses this port on ::1, so clients of localhost may reach that program: "+
			"connect to 127.0.0.1, or choose another port", "address", first.Addr().String())
	}
	if err != nil {
		return nil
	}
	return second
}

// isShared reports whether several of the listeners and the admin port are configured with a port. One of them may
// then be meant for ::1, under any host name, even if its socket is not open yet.
func (s *Set) isShared(port uint16) bool {
	c := s.config()
	users := 0
	if strings.HasSuffix(c.AdminListener, fmt.Sprint(":", port)) {
		users++
	}
	for _, l := range c.Listeners {
		if l.Port == int(port) {
			users++
		}
	}
	return users > 1
}

// onIPv6Loopback returns the listener as the server sees it on its second socket.
func (l *Listener) onIPv6Loopback() server.Listener {
	second := l.Listener
	second.Net = l.ipv6Loopback
	second.ReportIPv4 = true
	if l.TLS != nil { // the handshake writes the client's address to the audit log
		second.TLS = func(ctx context.Context, plain net.Conn) (net.Conn, protocol.Principal, error) {
			return l.TLS(ctx, network.ReportIPv4Loopback(plain))
		}
	}
	return second
}
