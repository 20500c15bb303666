package server

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
)

func TestDisconnectBehindRequestThatNeverEnds(t *testing.T) {
	const idle = 200 * time.Millisecond
	for _, next := range []kmsg.Key{kmsg.Fetch, kmsg.Produce, kmsg.Metadata} {
		waiting := make(chan context.Context, 2)
		var s *harness
		s = start(t, func(ctx context.Context, _ *protocol.Request, _ func(protocol.Response)) {
			s.note(func() { waiting <- ctx })
		}, func(o *Options) {
			serveAllAPIs(o)
			o.IdleTimeout = idle
		})
		client, fetch := s.sendUntilHandled(t, requestsOf(kmsg.Fetch, next), waiting)
		time.Sleep(2 * idle)
		if fetch.Err() != nil {
			t.Fatalf("%s: the idle timeout ended a connection that awaits a response", next.Name())
		}
		_ = client.Close()
		select {
		case <-fetch.Done():
		case <-time.After(testTimeout):
			t.Fatalf("%s: the fetch still waits", next.Name())
		}
		if len(waiting) > 0 {
			t.Errorf("%s overtook the fetch", next.Name())
		}
	}
}

// sendUntilHandled sends frames on a new connection. It tries again if a busy machine lets the idle timeout come first.
func (s *harness) sendUntilHandled(t *testing.T, frames []byte, handled <-chan context.Context,
) (*client, context.Context) {
	t.Helper()
	for attempts := 1; ; attempts++ {
		c := s.dial(t)
		_, _ = c.Write(frames) // fails if the server has closed the connection
		s.await(t, "a request or a timeout", func() bool { return len(handled) > 0 || len(s.closed) == attempts })
		if len(handled) > 0 {
			return c, <-handled
		}
	}
}
