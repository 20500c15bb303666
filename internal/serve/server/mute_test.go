package server

import (
	"context"
	"testing"
	"time"

	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/simnet"
)

// The reader already waits for the next request when a parked one is answered.
func TestLateResponseMutes(t *testing.T) {
	const pause = 50 * time.Millisecond
	replies := make(chan func(protocol.Response), 2)
	s := start(t, func(_ context.Context, _ *protocol.Request, reply func(protocol.Response)) { replies <- reply }, nil)
	c := s.dial(t)
	c.send(request(1))
	reply := <-replies
	time.Sleep(10 * time.Millisecond) // lets the reader get ahead; the test holds in either order
	began := time.Now()
	reply(protocol.Response{Throttle: pause})
	c.receive()
	c.send(request(2))
	(<-replies)(protocol.Response{})
	if d := time.Since(began); d < pause {
		t.Errorf("the next request was handled after %v of a pause of %v", d, pause)
	}
}

func muteForADay(_ context.Context, _ *protocol.Request, reply func(protocol.Response)) {
	reply(protocol.Response{Throttle: 24 * time.Hour})
}

func TestMutedClientDisconnects(t *testing.T) {
	s := start(t, muteForADay, nil)
	c := s.dial(t)
	c.send(request(1))
	c.receive()
	_ = c.Close()
	s.await(t, "the end", func() bool { return len(s.closed) == 1 })
}

func TestMutedConnectionGetsIdle(t *testing.T) {
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		s := startOn(t, nw.Client(), func(_ context.Context, _ *protocol.Request, reply func(protocol.Response)) {
			reply(protocol.Response{Throttle: 24 * time.Hour, NoReply: true}) // a write could time out first
		}, func(o *Options) { o.IdleTimeout = 100 * time.Millisecond })
		s.dial(t).send(append(request(1), request(2)...))
		s.await(t, "the idle timeout", func() bool { return len(s.closed) == 1 && s.closed[0] == IdleTimeout })
	})
}
