package broker

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"tidemark/vfs"
)

const (
	// adminClients limits the connections of the admin port, because they count against ownDescriptors.
	adminClients = 16
	// adminWorkers is the number of connections that keep their place however long their pages take.
	adminWorkers = adminClients / 2
	// A client that has kept the port waiting for adminPatience is the first to lose its place. While the port is
	// flooded, adminGlance is enough, because a probe must get through the queue of new connections in time.
	adminPatience = 250 * time.Millisecond
	adminGlance   = 10 * time.Millisecond
)

// adminListener keeps at most adminClients connections open. A new one displaces another, so that no client can keep
// probes and scrapes out.
type adminListener struct {
	net.Listener
	spare func() bool // closes idle log files when Accept runs out of descriptors
	log   *slog.Logger

	mu   sync.Mutex   // also guards the state of the connections
	open []*adminConn // the oldest first
}

func (l *adminListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err == nil {
			return l.admit(c), nil
		}
		if !vfs.NoDescriptor(err) || !l.spare() {
			return nil, err
		}
	}
}

// admit finds a place for a connection. That takes at most adminPatience.
func (l *adminListener) admit(nc net.Conn) net.Conn {
	for {
		l.mu.Lock()
		if len(l.open) < adminClients {
			c := &adminConn{Conn: nc, listener: l, opened: time.Now()}
			l.open = append(l.open, c)
			l.mu.Unlock()
			return c
		}
		victim := displaceable(l.open, time.Now())
		l.mu.Unlock()
		if victim == nil {
			time.Sleep(adminGlance / 4)
			continue
		}
		l.log.Debug("the admin port is full, so a connection gives way", "client", victim.RemoteAddr().String())
		_ = victim.Close()
	}
}

// displaceable returns the connection that should give way, or nil if each still deserves a moment.
func displaceable(open []*adminConn, now time.Time) *adminConn {
	var idlest *adminConn
	var working []*adminConn
	for _, c := range open {
		settled := now.Sub(c.opened) >= adminPatience
		switch since := c.waitsSince(); {
		case since.IsZero() && settled:
			working = append(working, c)
		case since.IsZero(), !settled && now.Sub(since) < adminGlance:
		case idlest == nil || since.Before(idlest.waitsSince()):
			idlest = c
		}
	}
	if len(working) > adminWorkers && (idlest == nil || now.Sub(idlest.waitsSince()) < adminPatience) {
		return working[adminWorkers]
	}
	return idlest
}

// adminConn notes when the port waits for the client.
type adminConn struct {
	net.Conn
	listener *adminListener
	opened   time.Time

	handling bool      // a handler runs; package http then reads only to see whether the client leaves
	reading  time.Time // when the port began to wait for a request; zero during a handler
	writing  time.Time // when the current write began
}

// waitsSince returns since when the port waits for the client, or zero.
func (c *adminConn) waitsSince() time.Time {
	if !c.writing.IsZero() {
		return c.writing
	}
	return c.reading
}

func (c *adminConn) note(change func()) {
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	change()
}

func (c *adminConn) Read(p []byte) (int, error) {
	c.note(func() {
		if !c.handling && c.reading.IsZero() {
			c.reading = time.Now()
		}
	})
	return c.Conn.Read(p)
}

func (c *adminConn) Write(p []byte) (int, error) {
	c.note(func() { c.writing = time.Now() })
	defer c.note(func() { c.writing = time.Time{} })
	return c.Conn.Write(p)
}

func (c *adminConn) Close() error {
	l := c.listener
	c.note(func() { l.open = slices.DeleteFunc(l.open, func(other *adminConn) bool { return other == c }) })
	return c.Conn.Close()
}

type adminConnKey struct{}

func withAdminConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, adminConnKey{}, c)
}

// noteHandling marks the connection of each request while its handler runs.
func noteHandling(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(adminConnKey{}).(*adminConn)
		c.note(func() { c.handling, c.reading = true, time.Time{} })
		defer c.note(func() { c.handling = false })
		if r.ContentLength != 0 { // otherwise package http would wait for the body inside the handler
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	}
}
