package network

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"
)

func listenOnLoopback(t *testing.T) (*net.TCPListener, netip.AddrPort) {
	t.Helper()
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: IPv4Loopback.AsSlice()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l, l.Addr().(*net.TCPAddr).AddrPort()
}

// Linux also refuses these addresses itself, so the test checks that the port's owner was contacted.
func TestAPortInUseIsNotTakenOver(t *testing.T) {
	mac := system{localAddresses: func() []netip.Addr { return []netip.Addr{IPv4Loopback} }}
	listen := func(address string) error {
		l, err := mac.Listen(t.Context(), address)
		if err == nil {
			_ = l.Close()
		}
		return err
	}
	probe := func(address string) error { return mac.Probe(t.Context(), address) }
	for name, bind := range map[string]func(string) error{"Listen": listen, "Probe": probe} {
		owner, at := listenOnLoopback(t)
		_, port, _ := net.SplitHostPort(at.String())
		for _, host := range []string{"127.0.0.1", "", "0.0.0.0"} {
			if err := bind(net.JoinHostPort(host, port)); !errors.Is(err, syscall.EADDRINUSE) {
				t.Fatalf("%s on %q: got %v", name, host, err)
			}
			_ = owner.SetDeadline(time.Now().Add(time.Minute))
			conn, err := owner.Accept()
			if err != nil {
				t.Fatalf("%s on %q did not try the port: %v", name, host, err)
			}
			_ = conn.Close()
		}
		if err := bind("127.0.0.1:0"); err != nil {
			t.Errorf("%s on a free port: %v", name, err)
		}
	}
}

func TestOverlapNeedsAListener(t *testing.T) {
	owner, at := listenOnLoopback(t)
	if err := checkOverlap(t.Context(), at, nil); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("with a listener: got %v", err)
	}
	// The port of a client is taken too, so no other test can begin to listen on it.
	client, err := net.Dial("tcp", owner.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := checkOverlap(t.Context(), client.LocalAddr().(*net.TCPAddr).AddrPort(), nil); err != nil {
		t.Errorf("without a listener: got %v", err)
	}
}

func TestOnlyLocalAddressesAreContacted(t *testing.T) {
	own := netip.MustParseAddr("192.0.2.1")
	local := []netip.Addr{IPv4Loopback, netip.IPv6Loopback(), own}
	for ip, want := range map[string][]netip.Addr{
		"0.0.0.0": local, "::": local, "::1": {netip.IPv6Loopback()}, "192.0.2.1": {own}, "192.0.2.2": nil,
	} {
		if got := covered(netip.MustParseAddr(ip), local); !slices.Equal(got, want) {
			t.Errorf("%s covers %v, want %v", ip, got, want)
		}
	}
	if found := localAddresses(); !slices.Contains(found, IPv4Loopback) {
		t.Errorf("this machine has the addresses %v", found)
	}
}
