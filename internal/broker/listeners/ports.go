package listeners

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"syscall"

	"tidemark/internal/config"
)

// ErrOpen marks the failure to open the socket of a listener for clients.
var ErrOpen = errors.New("open listener")

// CheckPorts finds out whether [Set.OpenClients] can succeed. That is called only after the logs are loaded.
func (s *Set) CheckPorts(ctx context.Context) error {
	probe := net.ListenConfig{Control: bindOnly}
	for _, l := range s.config().ClientListeners() {
		if l.Port == 0 {
			continue
		}
		if _, err := listen(ctx, probe, l); !errors.Is(err, errProbed) {
			return fmt.Errorf("%w %s: %w", ErrOpen, l.Name, err)
		}
	}
	return nil
}

// OpenClients opens the sockets of the listeners for clients, after [Set.Secure]. Nothing is accepted yet.
func (s *Set) OpenClients(ctx context.Context) (err error) {
	for _, l := range s.clients {
		if l.Net, err = listen(ctx, net.ListenConfig{}, l.config); err != nil {
			return fmt.Errorf("%w %s: %w", ErrOpen, l.Name, err)
		}
		l.Advertised = s.advertised(l.config, l.port())
	}
	return nil
}

// OpenController opens the controller's sockets. It comes before [Set.Secure], because the metadata log records their
// ports, and so it knows only the static configs. Nothing is accepted yet.
func (s *Set) OpenController(ctx context.Context) (err error) {
	for _, c := range s.opts.Static.Controller().Listeners {
		l := newListener(c)
		if l.Net, err = listen(ctx, net.ListenConfig{}, c); err != nil {
			return fmt.Errorf("open the controller's listener %s: %w", l.Name, err)
		}
		l.Advertised = s.advertisedController(c, l.port())
		s.controller = append(s.controller, l)
	}
	return nil
}

func listen(ctx context.Context, lc net.ListenConfig, l config.Listener) (net.Listener, error) {
	return lc.Listen(ctx, "tcp", net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
}

var errProbed = errors.New("the probe found no obstacle")

// bindOnly binds a socket and then fails, so that it never listens: scripts take an open port for a ready broker.
func bindOnly(network, address string, socket syscall.RawConn) error {
	if strings.HasPrefix(address, ":") {
		address = map[string]string{"tcp4": "0.0.0.0", "tcp6": "[::]"}[network] + address
	}
	at, err := netip.ParseAddrPort(address)
	if err != nil || at.Addr().Zone() != "" {
		return errProbed
	}
	var to syscall.Sockaddr = &syscall.SockaddrInet6{Port: int(at.Port()), Addr: at.Addr().As16()}
	if network == "tcp4" {
		to = &syscall.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}
	}
	if socket.Control(func(fd uintptr) { err = syscall.Bind(int(fd), to) }) != nil || err == nil {
		return errProbed
	}
	return os.NewSyscallError("bind", err)
}
