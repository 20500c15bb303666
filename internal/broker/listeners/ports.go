package listeners

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"tidemark/internal/config"
)

// ErrOpen marks the failure to open the socket of a client listener.
var ErrOpen = errors.New("open listener")

// CheckPorts checks early that the client ports are available, because [Set.OpenClients] runs only after the logs have
// been loaded.
func (s *Set) CheckPorts(ctx context.Context) error {
	for _, l := range s.config().ClientListeners() {
		if l.Port == 0 {
			continue
		}
		if err := s.opts.Network.Probe(ctx, addressOf(l)); err != nil {
			return fmt.Errorf("%w %s: %w", ErrOpen, l.Name, err)
		}
	}
	return nil
}

// OpenClients opens the sockets of the client listeners, after [Set.CheckStored]. Nothing is accepted yet.
func (s *Set) OpenClients(ctx context.Context) error {
	for _, l := range s.clients {
		if err := s.open(ctx, l); err != nil {
			return fmt.Errorf("%w %s: %w", ErrOpen, l.Name, err)
		}
		l.Advertised = s.advertised(l.config, l.port())
	}
	return nil
}

// OpenController opens the controller's sockets. It runs before [Set.LoadSecurity], because the metadata log records
// their ports, and so it knows only the static configs. Nothing is accepted yet.
func (s *Set) OpenController(ctx context.Context) error {
	for _, c := range s.opts.Static.Controller().Listeners {
		l := newListener(c)
		if err := s.open(ctx, l); err != nil {
			return fmt.Errorf("open the controller's listener %s: %w", l.Name, err)
		}
		l.Advertised = s.advertisedController(c, l.port())
		s.controller = append(s.controller, l)
	}
	return nil
}

func (s *Set) open(ctx context.Context, l *Listener) (err error) {
	if l.Net, err = s.opts.Network.Listen(ctx, addressOf(l.config)); err != nil {
		return err
	}
	l.ipv6Loopback = s.OpenIPv6Loopback(ctx, l.Net)
	return nil
}

func addressOf(l config.Listener) string { return net.JoinHostPort(l.Host, strconv.Itoa(l.Port)) }
