package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// ErrListener marks the failure to open the socket of a listener.
var ErrListener = errors.New("open listener")

// checkPorts finds out whether the listeners for clients can be opened. That happens only after the logs are loaded.
func (b *Broker) checkPorts(ctx context.Context) error {
	c, probe := b.config(), net.ListenConfig{Control: bindOnly}
	for _, l := range c.Listeners {
		if l.Port == 0 || slices.Contains(c.ControllerListenerNames, l.Name) {
			continue
		}
		_, err := probe.Listen(ctx, "tcp", net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
		if !errors.Is(err, errProbed) {
			return fmt.Errorf("%w %s: %w", ErrListener, l.Name, err)
		}
	}
	return nil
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
