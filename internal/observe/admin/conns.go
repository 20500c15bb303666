package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/base/network"
	"tidemark/vfs"
)

const (
	// maxConns limits the connections of the admin port, because the broker sets a fixed number of descriptors aside.
	maxConns = 16
	// maxWorkers is the number of connections that are never evicted, however long their handlers take.
	maxWorkers = maxConns / 2
	// A connection that has been idle or stalled for evictAfter is evicted first. During a connection flood, the shorter
	// floodEvictAfter applies, so that health probes get through the accept queue in time.
	evictAfter      = 250 * time.Millisecond
	floodEvictAfter = 10 * time.Millisecond
)

// limitedListener keeps at most maxConns connections open. A new one evicts another, so that no client can keep
// probes and scrapes out.
type limitedListener struct {
	net.Listener
	spare func() bool // closes idle log files when Accept runs out of descriptors
	log   *slog.Logger

	mu   locks.Mutex // also guards the state of the connections
	open []*conn     // the oldest first
}

func (l *limitedListener) Accept() (net.Conn, error) {
	c, err := l.acceptFrom(l.Listener)
	if err != nil {
		return nil, err
	}
	return l.admit(c), nil
}

func (l *limitedListener) acceptFrom(socket net.Listener) (net.Conn, error) {
	for {
		c, err := socket.Accept()
		if !vfs.NoDescriptor(err) || !l.spare() {
			return c, err
		}
	}
}

// ipv6Listener is the port's second socket, on ::1. It shares the limit of the first.
type ipv6Listener struct {
	net.Listener
	limit *limitedListener
}

func (l *ipv6Listener) Accept() (net.Conn, error) {
	c, err := l.limit.acceptFrom(l.Listener)
	if err != nil {
		return nil, err
	}
	return l.limit.admit(network.ReportIPv4Loopback(c)), nil
}

// admit adds a connection, and evicts another if the port is full. That takes at most evictAfter.
func (l *limitedListener) admit(nc net.Conn) net.Conn {
	for {
		l.mu.Lock()
		if len(l.open) < maxConns {
			c := &conn{Conn: nc, listener: l, opened: time.Now()}
			l.open = append(l.open, c)
			l.mu.Unlock()
			return c
		}
		victim := evictionCandidate(l.open, time.Now())
		l.mu.Unlock()
		if victim == nil {
			time.Sleep(floodEvictAfter / 4)
			continue
		}
		l.log.Debug("the admin port is at its connection limit; closing a connection", "client", victim.RemoteAddr().String())
		_ = victim.Close()
	}
}

// evictionCandidate returns the connection to evict, or nil if none is eligible yet.
func evictionCandidate(open []*conn, now time.Time) *conn {
	var idlest *conn
	var working []*conn
	for _, c := range open {
		settled := now.Sub(c.opened) >= evictAfter
		switch since := c.waitsSince(); {
		case since.IsZero() && settled:
			working = append(working, c)
		case since.IsZero(), !settled && now.Sub(since) < floodEvictAfter:
		case idlest == nil || since.Before(idlest.waitsSince()):
			idlest = c
		}
	}
	if len(working) > maxWorkers && (idlest == nil || now.Sub(idlest.waitsSince()) < evictAfter) {
		return working[maxWorkers]
	}
	return idlest
}

// conn tracks when the port is waiting for the client.
type conn struct {
	net.Conn
	listener *limitedListener
	opened   time.Time

	handling bool      // a handler is running, so net/http reads only to detect a disconnect
	reading  time.Time // when the port began to wait for a request; zero during a handler
	writing  time.Time // when the current write began
}

// waitsSince returns when the port began to wait for the client, or zero.
func (c *conn) waitsSince() time.Time {
	if !c.writing.IsZero() {
		return c.writing
	}
	return c.reading
}

func (c *conn) note(change func()) {
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	change()
}

func (c *conn) Read(p []byte) (int, error) {
	c.note(func() {
		if !c.handling && c.reading.IsZero() {
			c.reading = time.Now()
		}
	})
	return c.Conn.Read(p)
}

func (c *conn) Write(p []byte) (int, error) {
	c.note(func() { c.writing = time.Now() })
	defer c.note(func() { c.writing = time.Time{} })
	return c.Conn.Write(p)
}

func (c *conn) Close() error {
	l := c.listener
	c.note(func() { l.open = slices.DeleteFunc(l.open, func(other *conn) bool { return other == c }) })
	return c.Conn.Close()
}

type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	if detecting, ok := c.(*detectingConn); ok {
		ctx, c = context.WithValue(ctx, detectingConnKey{}, detecting), detecting.Conn
	}
	return context.WithValue(ctx, connKey{}, c)
}

// noteHandling marks the connection of each request while its handler runs.
func noteHandling(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connKey{}).(*conn)
		c.note(func() { c.handling, c.reading = true, time.Time{} })
		defer c.note(func() { c.handling = false })
		if r.ContentLength != 0 { // otherwise package http would wait for the body inside the handler
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	}
}
