package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/certs"
)

// withTLS returns the handshake for a listener, and a function that connects to the newest listener with TLS.
func (s *harness) withTLS(t *testing.T) (Handshake, func() *client) {
	ca := certs.NewCA(t)
	ours, theirs := &tls.Config{Certificates: []tls.Certificate{*ca.Issue(t, "broker").TLS()}}, ca.ClientConfig(nil)
	theirs.ServerName = "localhost"
	handshake := func(ctx context.Context, nc net.Conn) (net.Conn, protocol.Principal, error) {
		c := tls.Server(nc, ours)
		return c, protocol.Principal{Type: "User", Name: "CN=client"}, c.HandshakeContext(ctx)
	}
	return handshake, func() *client { return &client{tls.Client(s.dial(t).Conn, theirs), t} }
}

func answerWith(parts ...protocol.Part) handlerFunc {
	return func(_ context.Context, _ *protocol.Request, reply func(protocol.Response)) {
		reply(protocol.Response{Body: parts})
	}
}

type countedWrites struct {
	net.Conn
	n *atomic.Int64
}

func (c countedWrites) Write(p []byte) (int, error) {
	c.n.Add(1)
	return c.Conn.Write(p)
}

func TestFileRangesOverTLS(t *testing.T) {
	file, data := randomFile(t, 1<<20)
	want := slices.Concat(data[3:], data[:2*tlsChunk], data[5:6])
	handler := answerWith(protocol.FilePart(file, 3, int64(len(data)-3)), protocol.BytesPart(data[:2*tlsChunk]),
		protocol.Part{}, protocol.FilePart(file, 5, 1))
	for _, largeBuffers := range []int64{1, 0} {
		s := start(t, handler, func(o *Options) { o.TLSBufferBytes = largeBuffers*largeTLSBuffer + 1 })
		handshake, dialTLS := s.withTLS(t)
		var writes atomic.Int64
		s.listen(t, Listener{TLS: func(ctx context.Context, nc net.Conn) (net.Conn, protocol.Principal, error) {
			socket := nc.(*recordSocket)
			socket.Conn = countedWrites{socket.Conn, &writes}
			defer writes.Store(0)
			return handshake(ctx, nc)
		}})
		c := dialTLS()
		c.send(request(1))
		if _, got := c.receive(); !bytes.Equal(got, want) {
			t.Errorf("with %d large buffers the response differs", largeBuffers)
		}
		if n := int(writes.Load()); largeBuffers > 0 && n != len(want)/tlsChunk+1 {
			t.Errorf("%d writes for %d bytes", n, len(want))
		}
	}
}

func TestPipelineOverTLS(t *testing.T) {
	s := start(t, func(ctx context.Context, r *protocol.Request, reply func(protocol.Response)) {
		go echo(ctx, r, reply)
	}, nil)
	handshake, dialTLS := s.withTLS(t)
	s.listen(t, Listener{TLS: handshake})
	dialTLS().pipeline(500)
}

func TestFailedResponseReturnsItsTLSBuffer(t *testing.T) {
	file, _ := randomFile(t, 10)
	s := start(t, answerWith(protocol.FilePart(file, 0, 11)), nil)
	handshake, dialTLS := s.withTLS(t)
	s.listen(t, Listener{TLS: handshake})
	c := dialTLS()
	c.send(request(1))
	c.ended()
	s.awaitClosed(t, ShortFile)
	if n := len(s.tlsBuffers); n != 0 {
		t.Errorf("%d buffers are still held", n)
	}
}

// Kafka answers plain text with an alert, which a Java client takes for the size of a huge frame.
func TestPlainTextOnATLSListener(t *testing.T) {
	s := start(t, echo, nil)
	handshake, _ := s.withTLS(t)
	s.listen(t, Listener{TLS: handshake})
	_ = s.dial(t).Close() // a port check is not worth a log line
	s.awaitClosed(t, ClientClosed)
	c := s.dial(t)
	c.send(request(1))
	c.ended()
	s.await(t, "advice", func() bool {
		return len(s.lines) == 1 && strings.Contains(s.lines[0], "it needs security.protocol=SSL")
	})
}
