package pair

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/node"
	"tidemark/test/harness/recording"
)

// Broker is one broker of a [Pair].
type Broker struct {
	Name string     // "Kafka" or "Tidemark"
	Addr string     // host:port on loopback
	Dir  string     // log.dirs; a placeholder for a replayed Kafka
	Node *node.Node // nil for a replayed Kafka

	pair     *Pair
	recorded bool
}

// Replayed reports whether the broker is only a recording.
func (b *Broker) Replayed() bool { return b.Node == nil }

// Start starts the broker and waits until it is ready.
func (b *Broker) Start(t testing.TB) {
	t.Helper()
	b.Addr = Observe(b, "address", func() string {
		b.Node.Start(t)
		return b.Node.Addr
	})
	b.Dir = Observe(b, "log.dirs", func() string { return placeholder(b.Node.Dir()) })
	if !b.Replayed() {
		b.Dir = b.Node.Dir()
	}
}

// Stop stops the broker, and fails the test unless the shutdown is clean.
func (b *Broker) Stop(t testing.TB) {
	t.Helper()
	if !b.Replayed() {
		b.Node.Stop(t)
	}
}

// Kill ends the broker as SIGKILL does.
func (b *Broker) Kill(t testing.TB) {
	t.Helper()
	if !b.Replayed() {
		b.Node.Kill(t)
	}
}

// Observe returns the result of f, which may use the broker's node, sockets and files. Kafka's result is recorded as
// one [recording.Value], so polling and concurrency inside f do not affect a replay.
func Observe[T any](b *Broker, key string, f func() T) T {
	p := b.pair
	p.t.Helper()
	if !b.recorded || p.paused {
		return f()
	}
	return recording.Value(p.t, p.Recording, key, func() (result T) {
		p.LiveOnly(func() { result = f() })
		return result
	})
}

// Response is the body of a response, or the reason why none came.
type Response struct {
	Body    recording.Bytes `json:"body,omitempty"`
	Failure string          `json:"failure,omitempty"`
}

// ObserveResponse is [Observe] for the response to a request. The key is independent of the connection and the
// correlation id.
func (b *Broker) ObserveResponse(req kmsg.Request, receive func() Response) Response {
	b.pair.t.Helper()
	if !b.recorded {
		return receive()
	}
	dir, masked := []byte(b.Dir), []byte(placeholder(b.Dir))
	key := fmt.Sprintf("%s v%d %s", kmsg.NameForKey(req.Key()), req.GetVersion(),
		recording.Digest(bytes.ReplaceAll(req.AppendTo(nil), dir, masked)))
	response := Observe(b, key, func() Response {
		r := receive()
		r.Body = bytes.ReplaceAll(r.Body, dir, masked)
		return r
	})
	response.Body = bytes.ReplaceAll(response.Body, masked, dir)
	return response
}

// placeholder replaces a path in a recording. It has the same length, because strings on the wire have length prefixes.
func placeholder(path string) string { return "/" + strings.Repeat("D", len(path)-1) }
