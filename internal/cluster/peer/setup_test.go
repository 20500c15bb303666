package peer

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/await"
	"tidemark/internal/base/network"
	"tidemark/test/harness/must"
	"tidemark/test/harness/scripted"
	"tidemark/test/harness/simnet"
)

const (
	requestTimeout = 2 * time.Second
	slowSetup      = 5 * time.Second
	// roundTrips is more than a setup and a request take on a fast node.
	roundTrips = 20 * time.Millisecond
)

// slowNode is a scripted node on the simulated clock, and the network through which a test reaches it.
type slowNode struct {
	network.Network
	t       *testing.T
	nw      *simnet.Network
	host    *simnet.Host
	process *simnet.Process
	dialer  *Dialer

	dialDelay, responseDelay await.Value[time.Duration]
	dials, open              atomic.Int32
}

// withSlowNode also checks that closing the setups leaves no socket open.
func withSlowNode(t *testing.T, test func(*testing.T, *slowNode)) {
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		n := &slowNode{Network: nw.Client(), t: t, nw: nw, host: nw.Host("node")}
		n.dialer = &Dialer{Clock: time.Now, Network: n, Setups: new(Setups)}
		n.start()
		test(t, n)
		n.dialer.Setups.Close()
		n.wantOpen(0)
	})
}

func (n *slowNode) start() {
	n.process = n.host.NewProcess()
	scripted.Serve(n.t, must.Value(n.process.Listen(n.t.Context(), n.host.Addr(9092))),
		func(req kmsg.Request) kmsg.Response {
			await.Sleep(n.t.Context(), n.responseDelay.Get())
			return scripted.Usual(req)
		})
}

func (n *slowNode) DialContext(ctx context.Context, protocol, address string) (net.Conn, error) {
	n.dials.Add(1)
	await.Sleep(ctx, n.dialDelay.Get())
	conn, err := n.Network.DialContext(ctx, protocol, address)
	if err != nil {
		return nil, err
	}
	n.open.Add(1)
	return countedConn{conn, &n.open}, nil
}

type countedConn struct {
	net.Conn
	open *atomic.Int32
}

func (c countedConn) Close() error {
	err := c.Conn.Close()
	if err == nil {
		c.open.Add(-1)
	}
	return err
}

func (n *slowNode) wantOpen(want int32) {
	n.t.Helper()
	synctest.Wait()
	if got := n.open.Load(); got != want {
		n.t.Errorf("%d sockets are open, want %d", got, want)
	}
}

// askOnce sends a request on a Conn of its own.
func (n *slowNode) askOnce() error {
	conn := n.dialer.NewConn(n.host.Addr(9092), requestTimeout)
	defer conn.Close()
	return ask(n.t.Context(), conn)
}

func ask(ctx context.Context, conn *Conn) error {
	_, err := conn.Request(ctx, kmsg.NewPtrMetadataRequest())
	return err
}

func askWithDeadline(t *testing.T, conn *Conn) error {
	ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
	defer cancel()
	return ask(ctx, conn)
}

// wantSuccessWithin repeats a request. Each failure must be a timeout, and must not come late.
func wantSuccessWithin(t *testing.T, limit time.Duration, request func() error) {
	t.Helper()
	for began := time.Now(); time.Since(began) <= limit; {
		sent := time.Now()
		err := request()
		if err == nil && time.Since(began) <= limit {
			return
		}
		if took := time.Since(sent); !errors.Is(err, context.DeadlineExceeded) || took > requestTimeout+roundTrips {
			t.Fatalf("a request returned %v after %v", err, took)
		}
	}
	t.Fatalf("no request succeeded within %v", limit)
}

func TestSetupOutlastsItsRequest(t *testing.T) {
	for name, test := range map[string]func(*testing.T, *slowNode){
		"timeout of the Conn": func(t *testing.T, n *slowNode) {
			conn := (&Dialer{Clock: time.Now, Network: n}).NewConn(n.host.Addr(9092), requestTimeout)
			defer conn.Close()
			wantSuccessWithin(t, slowSetup+roundTrips, func() error { return ask(t.Context(), conn) })
			n.wantOpen(1)
		},
		"deadline of the caller": func(t *testing.T, n *slowNode) {
			conn := n.dialer.NewConn(n.host.Addr(9092), time.Minute)
			defer conn.Close()
			wantSuccessWithin(t, slowSetup+roundTrips, func() error { return askWithDeadline(t, conn) })
		},
		"a Conn for each request": func(t *testing.T, n *slowNode) {
			wantSuccessWithin(t, slowSetup+roundTrips, n.askOnce)
		},
		"finished between requests": func(t *testing.T, n *slowNode) {
			wantTimeout(t, n.askOnce())
			time.Sleep(2 * slowSetup)
			wantSuccessWithin(t, roundTrips, n.askOnce)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSlowNode(t, func(t *testing.T, n *slowNode) {
				n.nw.DelayAccepts(n.host, slowSetup)
				test(t, n)
				if dials := n.dials.Load(); dials > 3 {
					t.Errorf("%d dials", dials)
				}
			})
		})
	}
}

func wantTimeout(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("got %v, want a timeout", err)
	}
}

func TestSlowDial(t *testing.T) {
	for host, limit := range map[string]time.Duration{"10.0.0.2": slowSetup, "node": requestTimeout + slowSetup} {
		withSlowNode(t, func(t *testing.T, n *slowNode) {
			n.dialDelay.Set(slowSetup)
			conn := n.dialer.NewConn(host+":9092", requestTimeout)
			defer conn.Close()
			wantSuccessWithin(t, limit+roundTrips, func() error { return ask(t.Context(), conn) })
		})
	}
}

func TestEachStepOfASetupHasTheWholeTimeout(t *testing.T) {
	withSlowNode(t, func(t *testing.T, n *slowNode) {
		n.dialDelay.Set(requestTimeout - roundTrips)
		n.responseDelay.Set(requestTimeout - roundTrips)
		must.Succeed(t, n.askOnce())
	})
}

// The setup and the response each fit into the deadline, but not both.
func TestSetupLeavesTooLittleTimeForTheResponse(t *testing.T) {
	withSlowNode(t, func(t *testing.T, n *slowNode) {
		n.responseDelay.Set(requestTimeout * 3 / 5)
		conn := n.dialer.NewConn(n.host.Addr(9092), time.Minute)
		defer conn.Close()
		wantSuccessWithin(t, 2*requestTimeout, func() error { return askWithDeadline(t, conn) })
	})
}

func TestOnlyAFailedDialIsUnreachable(t *testing.T) {
	withSlowNode(t, func(t *testing.T, n *slowNode) {
		n.process.Pause()
		if err := n.askOnce(); errors.Is(err, ErrUnreachable) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a paused node: %v", err)
		}
		n.host.PowerOff()
		time.Sleep(keepTime + time.Second) // the setup that has reached the paused node expires
		if err := n.askOnce(); !errors.Is(err, ErrUnreachable) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a node without power: %v", err)
		}
	})
}

// The old connection stays silent, while new ones reach another machine.
func TestHungSetupDoesNotDelayANodeThatHasMoved(t *testing.T) {
	withSlowNode(t, func(t *testing.T, n *slowNode) {
		n.process.Pause()
		for range 3 {
			wantTimeout(t, n.askOnce())
			n.wantOpen(1)
		}
		n.host.Name = "retired"
		n.host = n.nw.Host("node")
		n.start()
		wantSuccessWithin(t, roundTrips, n.askOnce)
		n.wantOpen(0)
	})
}

func TestErrorOfAnEarlierSetupIsNotReported(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Second} { // the setup fails during the next request, or before it
		withSlowNode(t, func(t *testing.T, n *slowNode) {
			n.process.Pause()
			wantTimeout(t, n.askOnce())
			n.process.Kill()
			n.start()
			time.Sleep(pause)
			must.Succeed(t, n.askOnce())
		})
	}
}

func TestUnusedSetupExpires(t *testing.T) {
	for _, delay := range []time.Duration{slowSetup, time.Hour} { // it finishes, or it hangs
		withSlowNode(t, func(t *testing.T, n *slowNode) {
			n.nw.DelayAccepts(n.host, delay)
			wantTimeout(t, n.askOnce())
			time.Sleep(keepTime - time.Second)
			n.wantOpen(1)
			time.Sleep(time.Second)
			n.wantOpen(0)
		})
	}
}

func TestCloseEndsSetups(t *testing.T) {
	withSlowNode(t, func(t *testing.T, n *slowNode) {
		n.process.Pause()
		alone := (&Dialer{Clock: time.Now, Network: n}).NewConn(n.host.Addr(9092), requestTimeout)
		wantTimeout(t, ask(t.Context(), alone))
		alone.Close()
		n.wantOpen(0)

		conn := n.dialer.NewConn(n.host.Addr(9092), requestTimeout)
		wantTimeout(t, ask(t.Context(), conn))
		time.AfterFunc(time.Second, conn.Close)
		if err := ask(t.Context(), conn); !errors.Is(err, net.ErrClosed) {
			t.Errorf("an interrupted request: %v", err)
		}
		n.wantOpen(0)

		n.dialer.Setups.Close()
		wantTimeout(t, n.askOnce())
	})
}
