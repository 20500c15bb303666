package simnet

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"tidemark/internal/base/network"
)

// Host is a machine. It has its own ports and its own loopback addresses.
type Host struct {
	Name string // resolves to IP
	IP   netip.Addr

	network   *Network
	off       bool
	processes []*Process
	ports     []*port // the open ones
	ephemeral int     // counts the port numbers given out
}

// Host returns the host with a name, and creates it at the first call.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	if h := n.find(name); h != nil {
		return h
	}
	number := len(n.hosts) + 1
	h := &Host{Name: name, IP: netip.AddrFrom4([4]byte{10, 0, byte(number >> 8), byte(number)}), network: n}
	n.hosts = append(n.hosts, h)
	return h
}

// find returns the host with a name or IP address, or nil.
func (n *Network) find(host string) *Host {
	ip, _ := netip.ParseAddr(host)
	for _, h := range n.hosts {
		if h.IP == ip || strings.EqualFold(h.Name, host) {
			return h
		}
	}
	return nil
}

// Network returns the network that the host is part of.
func (h *Host) Network() *Network { return h.network }

// Addr returns NAME:PORT.
func (h *Host) Addr(port int) string { return net.JoinHostPort(h.Name, strconv.Itoa(port)) }

// PowerOff kills the host's processes and loses the bytes that they have in flight. Other hosts get neither a reset
// nor a refusal until the power returns.
func (h *Host) PowerOff() {
	h.network.update(func() {
		h.off = true
		h.killAll()
	})
}

// PowerOn lets the host reset its old connections and refuse new ones.
func (h *Host) PowerOn() { h.network.update(func() { h.off = false }) }

func (h *Host) killAll() {
	for _, p := range h.processes {
		p.kill()
	}
	h.processes = nil
}

func (h *Host) ephemeralPort() uint16 {
	const first = 1 << 15
	h.ephemeral++
	return uint16(first + h.ephemeral%first)
}

// Process is the network as one process sees it.
type Process struct {
	host         *Host
	paused, dead bool
}

var _ network.Network = (*Process)(nil)

// NewProcess powers the host on, and returns a process without sockets.
func (h *Host) NewProcess() *Process {
	p := &Process{host: h}
	h.network.update(func() { h.off, h.processes = false, append(h.processes, p) })
	return p
}

// Kill closes the ports of the process and resets its connections. Its goroutines keep running until the caller ends
// them, but can no longer use the network.
func (p *Process) Kill() { p.host.network.update(p.kill) }

func (p *Process) kill() {
	p.dead = true
	p.host.ports = slices.DeleteFunc(p.host.ports, func(open *port) bool { return open.owner == p })
	for c := range p.host.network.conns {
		if c.owner != p {
			continue
		}
		if p.paused || p.host.off {
			c.peer.inbox, c.peer.buffered = nil, 0
		}
		c.close(syscall.ECONNRESET)
	}
	p.paused = false
}

// Pause makes the process look to others as it would after SIGSTOP: they can connect and fill its buffers, but it
// neither receives nor sends. A bubble cannot stop goroutines, so its own timers still fire on time, and not all at
// once when it resumes. What it writes meanwhile is delivered then.
func (p *Process) Pause() { p.host.network.update(func() { p.paused = true }) }

// Resume ends a pause.
func (p *Process) Resume() { p.host.network.update(func() { p.paused = false }) }

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// LookupIP implements network.Network. It takes no time, and partitions do not affect it.
func (p *Process) LookupIP(_ context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	if strings.EqualFold(host, "localhost") {
		return []netip.Addr{loopback}, nil
	}
	n := p.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if h := n.find(host); h != nil {
		return []netip.Addr{h.IP}, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

func (p *Process) resolve(ctx context.Context, address string) (netip.AddrPort, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	found, err := p.LookupIP(ctx, cmp.Or(host, "::"))
	if err != nil {
		return netip.AddrPort{}, err
	}
	return netip.ParseAddrPort(net.JoinHostPort(found[0].String(), port))
}

// opError wraps an error as package net does.
func opError(op string, at netip.AddrPort, err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = os.NewSyscallError(cmp.Or(map[string]string{"listen": "bind", "dial": "connect"}[op], op), errno)
	}
	wrapped := &net.OpError{Op: op, Net: "tcp", Err: err}
	if at.IsValid() {
		wrapped.Addr = net.TCPAddrFromAddrPort(at)
	}
	return wrapped
}
