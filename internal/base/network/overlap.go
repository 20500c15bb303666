package network

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// overlapTimeout limits the wait for an address of this machine whose firewall drops connections.
const overlapTimeout = 250 * time.Millisecond

// checkOverlap returns EADDRINUSE if a socket already accepts connections that a listener on at would receive. macOS
// lets one socket listen on all addresses and another on a single address of the same port, and the second then takes
// the clients of the first. local lists this machine's addresses, and no other is contacted.
func checkOverlap(ctx context.Context, at netip.AddrPort, local []netip.Addr) error {
	if at.Port() == 0 {
		return nil
	}
	dialer := net.Dialer{Timeout: overlapTimeout}
	var inUse atomic.Bool
	var dialing sync.WaitGroup
	for _, ip := range covered(at.Addr(), local) {
		dialing.Go(func() {
			if conn, err := dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(ip, at.Port()).String()); err == nil {
				inUse.Store(true)
				_ = conn.Close() // nothing was sent
			}
		})
	}
	dialing.Wait()
	if inUse.Load() {
		return os.NewSyscallError("bind", syscall.EADDRINUSE)
	}
	return nil
}

// covered returns the local addresses on which a listener on ip accepts connections. In Go, either wildcard address
// covers both address families.
func covered(ip netip.Addr, local []netip.Addr) []netip.Addr {
	switch {
	case ip.IsUnspecified():
		return local
	case ip.IsLoopback() || slices.Contains(local, ip.WithZone("")):
		return []netip.Addr{ip}
	}
	return nil
}

// localAddresses returns the addresses of this machine's interfaces.
func localAddresses() (local []netip.Addr) {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return []netip.Addr{IPv4Loopback, netip.IPv6Loopback()}
	}
	for _, address := range addresses {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil {
			local = append(local, prefix.Addr())
		}
	}
	return local
}
