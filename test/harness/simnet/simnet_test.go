package simnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/base/network"
	"tidemark/test/harness/must"
)

// pair is a connection from host a to port 1 of host b.
type pair struct {
	*testing.T
	*Network
	a, b             *Host
	dialer, acceptor *Process
	listener         net.Listener
	near, far        net.Conn
}

func withPair(t *testing.T, test func(*pair)) {
	Run(t, func(t *testing.T, n *Network) {
		p := &pair{T: t, Network: n, a: n.Host("a"), b: n.Host("b")}
		p.dialer, p.acceptor = p.a.NewProcess(), p.b.NewProcess()
		p.listener = must.Value(p.acceptor.Listen(t.Context(), ":1"))
		p.near = must.Value(p.dialer.DialContext(t.Context(), "tcp", "b:1"))
		p.far = must.Value(p.listener.Accept())
		test(p)
	})
}

func (p *pair) dial(address string) error {
	_, err := network.Dialer(p.dialer, time.Minute)(p.Context(), "tcp", address)
	return err
}

func (p *pair) want(got, want error) {
	p.Helper()
	if !errors.Is(got, want) {
		p.Errorf("got %v, want %v", got, want)
	}
}

// receive reads a byte within a minute.
func receive(c net.Conn) error {
	_ = c.SetReadDeadline(time.Now().Add(time.Minute)) // Read reports a closed connection
	_, err := c.Read(make([]byte, 1))
	return err
}

func send(c net.Conn) error {
	_, err := c.Write([]byte{1})
	return err
}

func TestLatencyAndClose(t *testing.T) {
	withPair(t, func(p *pair) {
		p.SetLatency(time.Second)
		began := time.Now()
		must.Succeed(p, send(p.near), p.near.Close(), receive(p.far))
		if took := time.Since(began); took != time.Second {
			p.Errorf("a byte took %v", took)
		}
		p.want(receive(p.far), io.EOF)
		p.want(send(p.far), syscall.EPIPE)
		p.want(receive(p.near), net.ErrClosed)
	})
}

func TestFullBufferBlocksTheWriter(t *testing.T) {
	withPair(t, func(p *pair) {
		data := bytes.Repeat([]byte("abc"), bufferBytes)
		must.Succeed(p, p.near.SetWriteDeadline(time.Now().Add(time.Second)))
		n, err := p.near.Write(data)
		p.want(err, os.ErrDeadlineExceeded)
		must.Succeed(p, p.near.SetWriteDeadline(time.Time{}))
		go func() {
			defer p.near.Close()
			must.Value(p.near.Write(data[n:]))
		}()
		if got := must.Value(io.ReadAll(p.far)); n != bufferBytes || !bytes.Equal(got, data) {
			p.Errorf("%d bytes fit in the buffer, and %d of %d arrived", n, len(got), len(data))
		}
	})
}

func TestAddresses(t *testing.T) {
	withPair(t, func(p *pair) {
		if got := p.far.RemoteAddr().(*net.TCPAddr).AddrPort().Addr(); got != p.a.IP {
			p.Errorf("the connection comes from %v, want %v", got, p.a.IP)
		}
		p.want(p.dial("b:2"), syscall.ECONNREFUSED)
		p.want(p.dial("localhost:1"), syscall.ECONNREFUSED)
		if err := p.dial("c:1"); !errors.As(err, new(*net.DNSError)) {
			p.Errorf("an unknown name gives %v", err)
		}
		p.want(p.acceptor.Probe(p.Context(), "b:1"), syscall.EADDRINUSE)
		p.want(p.acceptor.Probe(p.Context(), "a:1"), syscall.EADDRNOTAVAIL)
		second := must.Value(p.acceptor.Duplicate(p.listener))
		must.Succeed(p, p.listener.Close(), p.dial("b:1"), second.Close())
		p.want(p.dial("b:1"), syscall.ECONNREFUSED)
	})
}

func TestFaultsHoldBytesBack(t *testing.T) {
	type passing struct{ request, response, dial bool }
	for _, c := range []struct {
		name  string
		fault func(*pair)
		want  passing
	}{
		{"partition", func(p *pair) { p.Partition(p.a, p.b) }, passing{}},
		{"one way", func(p *pair) { p.PartitionOneWay(p.a, p.b) }, passing{response: true}},
		{"the other way", func(p *pair) { p.PartitionOneWay(p.b, p.a) }, passing{request: true}},
		{"all ports", func(p *pair) { p.BlockConnections(p.a, p.b) }, passing{}},
		{"this port", func(p *pair) { p.BlockConnections(p.a, p.b, 1) }, passing{}},
		{"another port", func(p *pair) { p.BlockConnections(p.a, p.b, 2) }, passing{true, true, true}},
		{"connections of b", func(p *pair) { p.BlockConnections(p.b, p.a) }, passing{true, true, true}},
		{"pause", func(p *pair) { p.acceptor.Pause() }, passing{dial: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			withPair(t, func(p *pair) {
				c.fault(p)
				must.Succeed(p, send(p.near), send(p.far))
				got := passing{receive(p.far) == nil, receive(p.near) == nil, p.dial("b:1") == nil}
				if got != c.want || p.Reachable(p.a, p.b, 1) != got.dial {
					p.Errorf("got %+v, want %+v", got, c.want)
				}
				time.AfterFunc(time.Second, p.Heal)
				time.AfterFunc(time.Second, p.acceptor.Resume)
				if (receive(p.far) == nil) == got.request || (receive(p.near) == nil) == got.response {
					p.Error("a byte did not arrive exactly once")
				}
			})
		})
	}
}

func TestKillResetsConnections(t *testing.T) {
	withPair(t, func(p *pair) {
		must.Succeed(p, send(p.far))
		p.acceptor.Kill()
		p.want(receive(p.near), nil)
		p.want(receive(p.near), syscall.ECONNRESET)
		p.want(p.dial("b:1"), syscall.ECONNREFUSED)
		p.want(send(p.far), net.ErrClosed)
		p.want(p.acceptor.Probe(p.Context(), ":1"), net.ErrClosed)

		must.Value(p.b.NewProcess().Listen(p.Context(), ":1"))
		must.Succeed(p, p.listener.Close(), p.dial("b:1")) // the dead process cannot close the port of its successor
	})
}

func TestPowerLossIsSilent(t *testing.T) {
	withPair(t, func(p *pair) {
		must.Succeed(p, send(p.far))
		p.b.PowerOff()
		p.want(receive(p.near), os.ErrDeadlineExceeded)
		p.want(send(p.near), nil)
		p.want(p.dial("b:1"), context.DeadlineExceeded)
		p.b.PowerOn()
		p.want(receive(p.near), syscall.ECONNRESET)
		p.want(p.dial("b:1"), syscall.ECONNREFUSED)
	})
}
