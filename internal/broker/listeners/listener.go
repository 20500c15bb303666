package listeners

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"tidemark/internal/base/network"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/serve/server"
)

// Listener is one entry of the config "listeners".
type Listener struct {
	server.Listener // Net is nil until the socket is open
	// Advertised is the address that others should use. It is known once the socket is open.
	Advertised metadata.Endpoint

	config       config.Listener
	secured      *config.Node // the configs with which it was secured, or nil if it is not yet
	certificates *tlsListener // nil without TLS
	ipv6Loopback net.Listener // nil unless Set.OpenIPv6Loopback has opened a second socket
}

func newListener(c config.Listener) *Listener {
	return &Listener{Listener: server.Listener{Name: c.Name}, config: c}
}

func (l *Listener) port() int { return l.Net.Addr().(*net.TCPAddr).Port }

// Group is a list of listeners, in the order of the config.
type Group []*Listener

// Endpoints returns the advertised addresses.
func (g Group) Endpoints() (out []metadata.Endpoint) {
	for _, l := range g {
		out = append(out, l.Advertised)
	}
	return out
}

// Addresses returns the addresses of the sockets, which must be open.
func (g Group) Addresses() []string {
	out := make([]string, len(g))
	for i, l := range g {
		out[i] = l.Net.Addr().String()
	}
	return out
}

// Sockets returns the bound address of each open listener. In a dry run, a listener with port 0 has none.
func (g Group) Sockets() map[string]netip.AddrPort {
	sockets := map[string]netip.AddrPort{}
	for _, l := range g {
		if l.Net == nil {
			continue
		}
		if socket, ok := l.Net.Addr().(*net.TCPAddr); ok && socket.Port != 0 {
			at := socket.AddrPort()
			sockets[l.Name] = netip.AddrPortFrom(cmp.Or(at.Addr().Unmap(), netip.IPv6Unspecified()), at.Port())
		}
	}
	return sockets
}

// PerSocket returns each listener once for each of its open sockets.
func (g Group) PerSocket() (all []server.Listener) {
	for _, l := range g {
		if l.Net != nil {
			all = append(all, l.Listener)
		}
		if l.ipv6Loopback != nil {
			all = append(all, l.onIPv6Loopback())
		}
	}
	return all
}

// Duplicate duplicates the descriptors of the open sockets, so that a server can close them while the ports stay open.
func (g Group) Duplicate(nw network.Network) (copies Group, err error) {
	for _, l := range g {
		twin := *l
		if twin.Net, err = nw.Duplicate(l.Net); err != nil {
			return nil, errors.Join(fmt.Errorf("listener %s: %w", l.Name, err), copies.Close())
		}
		twin.ipv6Loopback = nil
		copies = append(copies, &twin)
		if l.ipv6Loopback == nil {
			continue
		}
		if twin.ipv6Loopback, err = nw.Duplicate(l.ipv6Loopback); err != nil {
			return nil, errors.Join(fmt.Errorf("listener %s: %w", l.Name, err), copies.Close())
		}
	}
	return copies, nil
}

// Close closes any sockets that are still open. That only matters after a failed startup, because a server closes the
// sockets that it serves.
func (g Group) Close() error {
	var errs []error
	for _, l := range g.PerSocket() {
		if err := l.Net.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, fmt.Errorf("close listener %s: %w", l.Name, err))
		}
	}
	return errors.Join(errs...)
}
