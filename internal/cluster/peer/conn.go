// Package peer connects this node to other nodes of its cluster.
//
// A Kafka server answers the requests of a connection one by one, so each purpose needs its own [Conn]: a slow request
// must not delay a heartbeat. A Conn never repeats a request, because only the caller knows whether that is safe.
//
// A setup is the work before the first request: the TCP connection, the TLS handshake, ApiVersions and SASL.
package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"tidemark/internal/base/await"
	"tidemark/internal/base/network"
	"tidemark/internal/kafka/protocol"
)

const (
	// maxIdle is shorter than the default of connections.max.idle.ms, after which the other node closes a connection.
	maxIdle = 9 * time.Minute
	// checkAfterIdle saves busy connections the system call that detects whether the other node has closed them.
	checkAfterIdle = 100 * time.Millisecond
)

// Dialer holds the settings for connections to one listener of the other nodes.
type Dialer struct {
	ClientID string
	Clock    func() time.Time
	Network  network.Network // defaults to the real network
	// TLS returns the config for a new connection to host. If it is nil, connections are not encrypted.
	TLS func(host string) *tls.Config
	// SASL authenticates new connections. It may be nil.
	SASL sasl.Mechanism
	// ReceiveBufferBytes is the size of a socket's receive buffer. 0 or less leaves it to the kernel.
	ReceiveBufferBytes int
	// Setups lets a Conn take over a setup that another one has started, even if that one has been closed since. If it is
	// nil, each Conn has its own. Dialers that share it must have the same security settings.
	Setups *Setups
}

// Conn sends requests to one address. It connects when needed, also after an error. It is safe for concurrent use, and
// sends one request at a time.
type Conn struct {
	dialer  *Dialer
	address string
	timeout time.Duration
	setups  *Setups

	life     context.Context
	end      context.CancelFunc
	versions atomic.Pointer[[]protocol.Range]

	mu      await.Mutex // guards the fields below
	socket  *socket     // nil while disconnected
	unwatch func() bool // cancels the call that closes socket when life ends
}

// NewConn returns a Conn to host:port. The timeout limits each request, and its wait for each step of connecting.
func (d *Dialer) NewConn(address string, timeout time.Duration) *Conn {
	c := &Conn{dialer: d, address: address, timeout: timeout, setups: d.Setups}
	if c.setups == nil {
		c.setups = new(Setups)
	}
	c.life, c.end = context.WithCancel(context.Background())
	c.versions.Store(new([]protocol.Range))
	return c
}

// Request sets req to the highest version that both nodes know, sends it, and returns the response. If there is no such
// version, the error wraps kerr.UnsupportedVersion. After any other error, the node may have executed the request.
func (c *Conn) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.send(ctx, req, (*socket).request)
}

// RequestPinned is like Request, but keeps the version of req.
func (c *Conn) RequestPinned(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.send(ctx, req, (*socket).exchange)
}

// Versions returns the versions that the node advertised on the last connection. The result must not be changed.
func (c *Conn) Versions() []protocol.Range { return *c.versions.Load() }

// Close interrupts the current request. It and all later requests fail with net.ErrClosed.
func (c *Conn) Close() {
	c.end()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disconnect()
	if c.dialer.Setups == nil {
		c.setups.Close()
	}
}

// send prepares the socket, and passes it to exchange. Any error ends the use of that socket. After a lateResponse, it
// is not closed but kept as a setup, for the next request.
func (c *Conn) send(ctx context.Context, req kmsg.Request,
	exchange func(*socket, context.Context, kmsg.Request) (kmsg.Response, error)) (resp kmsg.Response, err error) {
	if err := c.mu.LockContext(ctx); err != nil {
		return nil, err
	}
	defer c.mu.Unlock()
	if err = c.prepare(ctx); err == nil {
		resp, err = exchange(c.socket, ctx, req)
	}
	if err == nil {
		c.socket.established = true
		return resp, nil
	}
	if late, ok := errors.AsType[lateResponse](err); ok {
		c.unwatch()
		c.socket = nil
		c.keepSetup(late.setup)
	}
	if errors.Is(err, ErrDisconnected) && (c.socket == nil || !c.socket.established) {
		err = fmt.Errorf("%w; if it is running, compare the listener's security protocol on both nodes", err)
	}
	c.disconnect()
	if c.life.Err() != nil {
		err = net.ErrClosed
	}
	return nil, fmt.Errorf("send %s to %s: %w", protocol.APIName(req.Key()), c.address, err)
}

// prepare connects or reauthenticates as needed, so that the socket is ready for the next request.
func (c *Conn) prepare(ctx context.Context) (err error) {
	if err := c.life.Err(); err != nil {
		return err
	}
	reusable := c.socket != nil && c.socket.reusable()
	if reusable && !c.socket.session.MustReauthenticate() {
		return nil
	}
	ctx, cancel := await.WithLifetime(ctx, c.life)
	defer cancel()
	if reusable && c.socket.login(ctx) == nil {
		return nil
	}
	c.disconnect()
	if err := ctx.Err(); err != nil {
		return dialError{err}
	}
	if c.socket, err = c.connect(ctx); err != nil {
		return err
	}
	c.socket.timeout = c.timeout
	c.socket.unused = true
	c.unwatch = context.AfterFunc(c.life, c.socket.close)
	c.versions.Store(&c.socket.session.Versions)
	return nil
}

func (c *Conn) disconnect() {
	if c.socket != nil {
		c.unwatch()
		c.socket.close()
		c.socket = nil
	}
}
