package network

import (
	"net"
	"net/netip"
)

// IPv4Loopback is 127.0.0.1.
var IPv4Loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// AsIPv4Loopback replaces ::1 with 127.0.0.1, and returns any other address unchanged.
func AsIPv4Loopback(at netip.AddrPort) netip.AddrPort {
	if at.Addr() == netip.IPv6Loopback() {
		return netip.AddrPortFrom(IPv4Loopback, at.Port())
	}
	return at
}

// ReportIPv4Loopback wraps a connection so that its remote address goes through [AsIPv4Loopback].
func ReportIPv4Loopback(c net.Conn) net.Conn { return ipv4LoopbackConn{c} }

type ipv4LoopbackConn struct{ net.Conn }

func (c ipv4LoopbackConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(AsIPv4Loopback(c.Conn.RemoteAddr().(*net.TCPAddr).AddrPort()))
}
