package server

import (
	"context"
	"testing"

	"tidemark/internal/kafka/protocol"
)

// Resumed work runs whether the writer is idle, busy or gone, and responses keep their order.
func TestResume(t *testing.T) {
	parked := make(chan func(before func()), 3)
	s := start(t, func(_ context.Context, r *protocol.Request, reply func(protocol.Response)) {
		parked <- func(before func()) {
			r.Resume(func() {
				before()
				reply(protocol.Response{})
			})
		}
	}, nil)
	c := s.dial(t)
	for i := range int32(3) {
		c.send(request(i))
	}
	first, second, third := <-parked, <-parked, <-parked
	ran := make(chan struct{})
	first(func() { <-ran })
	second(func() { ran <- struct{}{} })
	c.expect(0, "")
	c.expect(1, "")
	_ = c.Close()
	s.await(t, "the end", func() bool { return len(s.closed) == 1 })
	third(func() { close(ran) })
	<-ran
}
