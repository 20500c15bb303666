package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/base/memlimit"
	"tidemark/internal/base/network"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/quota"
	"tidemark/internal/security/sasl"
)

// Listener is one named address to accept connections on.
type Listener struct {
	// Name is Kafka's listener name, as in listeners=NAME://host:port.
	Name string
	// Net is closed by the server. Only plain TCP connections use sendfile.
	Net net.Listener
	// TLS, if set, encrypts the connections.
	TLS Handshake
	// SASL, if set, requires clients to authenticate.
	SASL *SASLOptions
	// Revoked, if set, returns why a client may no longer be served, or nil. It is called with a zero login for a new
	// connection, after each authentication, and by [Server.CloseRevoked].
	Revoked func(sasl.Login) error
	// ReportIPv4 is set for the socket on ::1 that accompanies one on 127.0.0.1. Its connections count as those of
	// 127.0.0.1, so that the ACLs, quotas and limits for that address apply to them.
	ReportIPv4 bool

	queues *listenerQueues // set by Serve
}

// reported returns an address of a connection as handlers, limits and logs see it.
func (l *Listener) reported(a net.Addr) netip.AddrPort {
	if l.ReportIPv4 {
		return network.AsIPv4Loopback(addrPort(a))
	}
	return addrPort(a)
}

// securityProtocol returns the value of security.protocol that the listener's clients need.
func (l *Listener) securityProtocol() string {
	name := "PLAINTEXT"
	if l.TLS != nil {
		name = "SSL"
	}
	if l.SASL != nil {
		return "SASL_" + name
	}
	return name
}

// Options configure a [Server]. Handler, Versions and Now must be set.
type Options struct {
	Handler  protocol.Handler
	Versions *protocol.VersionTable
	// Controller is set if the listeners are controller listeners.
	Controller bool
	// Now is the clock. It must follow the wall clock, because socket deadlines are derived from it.
	Now func() time.Time
	// Sleep waits until d is over or ctx ends. The default uses a timer.
	Sleep   func(ctx context.Context, d time.Duration)
	Logger  *slog.Logger // optional
	Metrics Metrics      // optional

	// MaxRequestBytes limits the size of a frame (socket.request.max.bytes). 0 means 104857600.
	MaxRequestBytes int32
	// MaxQueuedBytes limits the memory of the requests and responses of all connections (queued.max.request.bytes). Single
	// frames that exceed their share of it still get through. 0 or less means no limit.
	MaxQueuedBytes int64
	// MemoryLimit rejects large frames and new connections that the process has no room for. It may be nil.
	MemoryLimit *memlimit.Limit
	// MaxInFlight limits the overlapping Produce or OffsetCommit requests of a connection. 0 means 64.
	MaxInFlight int
	// IdleTimeout closes a connection that neither sends nor waits for a response (connections.max.idle.ms), or that does
	// not read its responses. 0 means 10 minutes, and a negative value means no timeout.
	IdleTimeout time.Duration
	// StallTimeout ends a connection that stops sending inside a frame, if MaxQueuedBytes is set. 0
	// means 30 seconds.
	StallTimeout time.Duration
	// LoginTimeout limits the time from accepting a connection to the end of its TLS handshake and authentication. 0 means
	// 30 seconds. IdleTimeout applies instead if it is shorter.
	LoginTimeout time.Duration
	// TLSBufferBytes limits the large buffers in which all connections encrypt responses. 0 means 8 MiB.
	TLSBufferBytes int64
	// Limits apply to connections until SetLimits changes them.
	Limits Limits
	// Windows measure the rates in Limits. The default is 11 windows of a second.
	Windows quota.Windows
	// SendBufferBytes and ReceiveBufferBytes are the buffer sizes of sockets (socket.send.buffer.bytes,
	// socket.receive.buffer.bytes). 0 or less leaves them to the system.
	SendBufferBytes    int
	ReceiveBufferBytes int
	// FreeDescriptor frees a descriptor if none is left to accept a connection, and reports whether it could. May be nil.
	FreeDescriptor func() bool
}

const (
	defaultMaxRequestBytes = 100 << 20
	defaultMaxInFlight     = 64
	defaultIdleTimeout     = 10 * time.Minute
	defaultStallTimeout    = 30 * time.Second
	defaultLoginTimeout    = 30 * time.Second
	defaultTLSBufferBytes  = 8 << 20
)

var defaultWindows = quota.Windows{Num: 11, Size: time.Second}

// fill checks the required options and sets the defaults.
func (o *Options) fill() error {
	if o.Handler == nil || o.Versions == nil || o.Now == nil {
		return errors.New("server options: handler, versions and clock must be set")
	}
	if o.Sleep == nil {
		o.Sleep = func(ctx context.Context, d time.Duration) { await.Sleep(ctx, d) }
	}
	if o.Windows.Num < 1 || o.Windows.Size < time.Millisecond {
		o.Windows = defaultWindows
	}
	if o.FreeDescriptor == nil {
		o.FreeDescriptor = func() bool { return false }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = noMetrics{}
	}
	if o.MaxRequestBytes <= 0 {
		o.MaxRequestBytes = defaultMaxRequestBytes
	}
	if o.MaxInFlight <= 0 {
		o.MaxInFlight = defaultMaxInFlight
	}
	o.IdleTimeout = cmp.Or(o.IdleTimeout, defaultIdleTimeout)
	if o.StallTimeout <= 0 {
		o.StallTimeout = defaultStallTimeout
	}
	if o.LoginTimeout <= 0 {
		o.LoginTimeout = defaultLoginTimeout
	}
	if o.IdleTimeout > 0 {
		o.LoginTimeout = min(o.LoginTimeout, o.IdleTimeout)
	}
	if o.TLSBufferBytes <= 0 {
		o.TLSBufferBytes = defaultTLSBufferBytes
	}
	return nil
}
