//go:build dist && linux

package image

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"tidemark/test/harness/must"
)

// hostIP is the address of a bridge. It lies in a range for documentation, and no route leads out of a test's networks.
var hostIP = netip.MustParseAddr("192.0.2.1")

// bridge is the network of a compose project. Each container has a network namespace and an address of its own, and its
// names resolve only while it is connected.
type bridge struct {
	t    testing.TB
	host *network
	last netip.Addr // no address is used twice

	mu        sync.Mutex
	addresses map[string]netip.Addr // by name
}

func newBridge(t testing.TB) *bridge {
	b := &bridge{t: t, host: newNetwork(t), last: hostIP, addresses: map[string]netip.Addr{}}
	// Without a hardware address of its own, the bridge would borrow that of a container and lose it with that container.
	b.ip(b.host, "link add name hub address 02:00:00:00:00:01 type bridge", "addr add "+hostIP.String()+"/24 dev hub",
		"link set dev hub up")
	var names net.PacketConn
	must.Succeed(t, b.host.do(func() (err error) {
		names, err = net.ListenPacket("udp", hostIP.String()+":53")
		return err
	}))
	t.Cleanup(func() { _ = names.Close() })
	go b.serveNames(names)
	return b
}

// ip runs commands of ip(8) in a network. They can name the host's network as /proc/self/fd/3.
func (b *bridge) ip(in *network, commands ...string) {
	b.t.Helper()
	var output strings.Builder
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin, cmd.Stderr = strings.NewReader(strings.Join(commands, "\n")+"\n"), &output
	cmd.ExtraFiles = []*os.File{b.host.namespace}
	if err := in.do(cmd.Run); err != nil {
		b.t.Fatalf("ip %q: %v\n%s", commands, err, &output)
	}
}

func linkTo(address netip.Addr) string { return fmt.Sprint("to", address.As4()[3]) }

// connect gives a container that is not running a new address.
func (b *bridge) connect(c *container) {
	b.last = b.last.Next()
	address, link := b.last, linkTo(b.last)
	c.network = newNetwork(b.t)
	b.ip(c.network, "link add name eth0 type veth peer name "+link+" netns /proc/self/fd/3",
		"addr add "+address.String()+"/24 dev eth0", "link set dev eth0 up")
	b.ip(b.host, "link set dev "+link+" master hub up", "link show") // showing applies pending changes of carriers
	c.copyIn("/etc/hosts", "127.0.0.1 localhost\n"+address.String()+" "+c.Names[0]+"\n")
	c.copyIn("/etc/resolv.conf", "nameserver "+hostIP.String()+"\n")
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range c.Names {
		b.addresses[name] = address
	}
}

// disconnect does what the engine does when a container has ended: its address and its names vanish.
func (b *bridge) disconnect(c *container) {
	address, _ := b.resolve(c.Names[0])
	b.ip(b.host, "link delete dev "+linkTo(address))
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range c.Names {
		delete(b.addresses, name)
	}
}

func (b *bridge) resolve(name string) (address netip.Addr, found bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	address, found = b.addresses[name]
	return address, found
}

// dial connects to a container by its name, as another container would.
func (b *bridge) dial(_ context.Context, _, to string) (net.Conn, error) {
	name, port, _ := net.SplitHostPort(to)
	address, found := b.resolve(name)
	if !found {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Name: name, Err: "no such host"}}
	}
	return b.host.dial(net.JoinHostPort(address.String(), port))
}

func (b *bridge) serveNames(conn net.PacketConn) {
	query := make([]byte, 1500)
	for n, from, err := conn.ReadFrom(query); err == nil; n, from, err = conn.ReadFrom(query) {
		_, _ = conn.WriteTo(b.answer(query[:n]), from) // the container may be gone
	}
}

// answer answers a well-formed DNS query with one question (RFC 1035, section 4.1).
func (b *bridge) answer(query []byte) []byte {
	const header, typeA, noSuchName = 12, 1, 3
	var labels []string
	end := header
	for ; query[end] != 0; end += 1 + int(query[end]) {
		labels = append(labels, string(query[end+1:][:query[end]]))
	}
	reply := slices.Clone(query[:end+5])
	copy(reply[2:header], []byte{0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}) // an authoritative reply with only the question
	address, found := b.resolve(strings.Join(labels, "."))
	if !found {
		reply[3] |= noSuchName
	} else if binary.BigEndian.Uint16(query[end+1:]) == typeA {
		reply[7] = 1 // one record, which points to the question's name and may not be cached
		reply = slices.Concat(reply, []byte{0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4}, address.AsSlice())
	}
	return reply
}
