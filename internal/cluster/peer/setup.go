package peer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/base/network"
	"tidemark/internal/security/clientconn"
)

// setup opens one socket on its own goroutine, so that it can outlast the request that started it. Its owner must
// either use the socket or call discard.
type setup struct {
	cancel   context.CancelFunc
	steps    atomic.Int32 // counts the TCP connection, the TLS handshake and the responses
	progress await.Signal // raised after each step

	done   chan struct{} // closed when socket or err is set
	socket *socket
	err    error

	expires time.Time // set when [Setups] first keeps it
}

// connect returns a socket that is ready for a request.
//
// Starting over after each timeout would never succeed against a slow node, so an unfinished setup continues for the
// next request. That request also starts a setup of its own and uses whichever finishes first, because the earlier one
// may be waiting for a machine that no longer exists.
func (c *Conn) connect(ctx context.Context) (*socket, error) {
	earlier := c.setups.take(c.destination())
	if earlier != nil && earlier.finished() {
		if earlier.usable() {
			return earlier.socket, nil
		}
		earlier.discard()
		earlier = nil
	}
	var earlierDone <-chan struct{}
	if earlier != nil {
		earlierDone = earlier.done
	}
	own := c.startSetup(ctx)
	timeout := time.NewTimer(c.timeout)
	defer timeout.Stop()
	for {
		select {
		case <-own.progress:
			timeout.Reset(c.timeout)
		case <-own.done:
			earlier.discard()
			return own.socket, own.err
		case <-earlierDone:
			if earlier.err == nil {
				own.discard()
				return earlier.socket, nil
			}
			earlier = nil
			earlierDone = nil // its error may concern a former process of the node
		case <-timeout.C:
			return nil, c.stopWaiting(earlier, own, noResponse(c.timeout))
		case <-ctx.Done():
			return nil, c.stopWaiting(earlier, own, ctx.Err())
		}
	}
}

// stopWaiting leaves the setup that has got further to the next request, and returns the error of this request. earlier
// may be nil.
func (c *Conn) stopWaiting(earlier, own *setup, cause error) error {
	further := own
	other := earlier
	if earlier != nil && earlier.steps.Load() >= own.steps.Load() {
		further = earlier
		other = own
	}
	err := fmt.Errorf("set up the connection: %w", cause)
	if further.steps.Load() == 0 {
		err = dialError{fmt.Errorf("open a TCP connection: %w", cause)}
	}
	other.discard()
	if c.life.Err() != nil {
		further.discard()
	} else {
		c.keepSetup(further)
	}
	return err
}

func (c *Conn) startSetup(request context.Context) *setup {
	dialTimeout := c.timeout
	if deadline, limited := request.Deadline(); limited {
		dialTimeout = min(dialTimeout, time.Until(deadline)) //nolint:forbidigo // a context follows the real clock
	}
	return runSetup(func(ctx context.Context, completeStep func()) (*socket, error) {
		tcp, err := c.dialer.dial(ctx, c.address, dialTimeout)
		if err != nil {
			return nil, err
		}
		completeStep()
		return c.dialer.open(ctx, tcp, c.address, completeStep)
	})
}

// runSetup calls work on a new goroutine. If work fails, it must close its socket.
func runSetup(work func(ctx context.Context, completeStep func()) (*socket, error)) *setup {
	ctx, cancel := context.WithCancel(context.Background())
	s := &setup{cancel: cancel, progress: await.NewSignal(), done: make(chan struct{})}
	go func() {
		defer close(s.done)
		defer cancel()
		s.socket, s.err = work(ctx, s.completeStep)
	}()
	return s
}

// lateResponse is the error of a socket's first request if that times out. It carries a setup that holds the open
// socket, and that reads the response and drops it. [Conn.send], which gets the error, must keep or discard the setup.
type lateResponse struct {
	error
	setup *setup
}

func (e lateResponse) Unwrap() error { return e.error }

// firstRoundTrip treats the first request as the last step of the setup. The other steps may have used up most of the
// caller's time, and a new socket would leave the next request just as little.
func (s *socket) firstRoundTrip(ctx context.Context, request []byte) ([]byte, error) {
	s.unused = false
	if _, limited := ctx.Deadline(); !limited || ctx.Err() != nil {
		return s.roundTrip(ctx, request, clientconn.NewFrame)
	}
	var frame []byte
	last := runSetup(func(ctx context.Context, _ func()) (_ *socket, err error) {
		if frame, err = s.roundTrip(ctx, request, clientconn.NewFrame); err != nil {
			s.close()
			return nil, err
		}
		return s, nil
	})
	select {
	case <-last.done:
		return frame, last.err
	case <-ctx.Done():
	}
	if errors.Is(ctx.Err(), context.Canceled) { // closing the socket tells the node to stop working on the request
		last.discard()
		return nil, ctx.Err()
	}
	last.steps.Store(math.MaxInt32) // so that it counts as further along than any other setup
	return nil, lateResponse{ctx.Err(), last}
}

// dial opens a TCP connection. Package net divides the timeout of a dial among the IP addresses of a host name, so a
// name first gets only the request's timeout. Otherwise the request would spend all its time on one dead address. If
// that attempt times out, the name is dialed again for keepTime, so that the next request can use the connection. An IP
// address gets the sum of both timeouts in one attempt.
func (d *Dialer) dial(ctx context.Context, address string, requestTimeout time.Duration) (net.Conn, error) {
	timeouts := []time.Duration{requestTimeout, keepTime}
	if _, err := netip.ParseAddrPort(address); err == nil {
		timeouts = []time.Duration{requestTimeout + keepTime}
	}
	var failure error
	for _, timeout := range timeouts {
		tcp, err := network.Dialer(d.Network, timeout)(ctx, "tcp", address)
		if err == nil {
			return tcp, nil
		}
		failure = dialError{err}
		if !errors.Is(failure, context.DeadlineExceeded) {
			break
		}
	}
	return nil, failure
}

func (s *setup) completeStep() {
	s.steps.Add(1)
	s.progress.Raise()
}

func (s *setup) finished() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// usable reports whether a setup that finished some time ago can still take a request.
func (s *setup) usable() bool {
	return s.err == nil && s.socket.reusable() && !s.socket.session.MustReauthenticate()
}

// discard ends the setup and closes its socket. s may be nil.
func (s *setup) discard() {
	if s == nil {
		return
	}
	s.cancel()
	<-s.done
	if s.err == nil {
		s.socket.close()
	}
}
