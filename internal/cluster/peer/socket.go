package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/network"
	"tidemark/internal/security/clientconn"
)

// socket is one network connection. It cannot be used after an error.
type socket struct {
	*Dialer
	session clientconn.Session
	timeout time.Duration
	timer   *time.Timer // closes the socket after timeout; runs only during limit
	// progress is called whenever I/O has succeeded. It is nil once the socket has been set up.
	progress func()

	tcp     net.Conn
	stream  io.Writer     // tcp, or TLS on top of it
	reader  *bufio.Reader // buffered, so that reading a small response takes one system call
	format  *kmsg.RequestFormatter
	lent    *[]byte   // see Conn.Borrow
	scratch [512]byte // holds most requests

	correlationID int32
	used          time.Time
	// established is set once a caller's request has succeeded. ApiVersions does not count, because a SASL listener
	// serves it before authentication.
	established bool
	unused      bool // the socket has been set up for the current request; see firstRoundTrip
}

// open performs the TLS handshake, requests the node's API versions, and authenticates. Only ctx limits it, and the
// caller must set the timeout of the result.
func (d *Dialer) open(ctx context.Context, tcp net.Conn, address string, progress func()) (*socket, error) {
	network.SetBuffers(tcp, 0, d.ReceiveBufferBytes)
	s := &socket{Dialer: d, timeout: math.MaxInt64, progress: progress, tcp: tcp, stream: tcp,
		reader: bufio.NewReader(tcp), format: kmsg.NewRequestFormatter(kmsg.FormatterClientID(d.ClientID))}
	s.session = clientconn.Session{Exchange: s.exchange, Address: address, SASL: d.SASL, Clock: d.Clock}
	s.timer = time.AfterFunc(s.timeout, s.close)
	defer s.timer.Stop()
	for _, step := range []func(context.Context) error{s.encrypt, s.session.AskVersions, s.login} {
		if err := step(ctx); err != nil {
			s.close()
			return nil, err
		}
	}
	s.progress = nil
	return s, nil
}

// close skips the TLS close_notify alert, because writing to an unresponsive node can block.
func (s *socket) close() { _ = s.tcp.Close() }

// reusable reports whether the socket can take another request. If not, the caller must close it.
func (s *socket) reusable() bool {
	idle := s.Clock().Sub(s.used)
	return idle < checkAfterIdle || idle < maxIdle && !s.closedByPeer()
}

// closedByPeer reads without blocking. No response is pending, so any data is taken for a TLS close_notify alert.
func (s *socket) closedByPeer() (closed bool) {
	conn, ok := s.tcp.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := conn.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			_, err := syscall.Read(int(fd), s.scratch[:1])
			closed = !errors.Is(err, syscall.EAGAIN)
		})
	}
	return closed || err != nil
}

func (s *socket) encrypt(ctx context.Context) error {
	if s.TLS == nil {
		return nil
	}
	host, _, _ := net.SplitHostPort(s.session.Address) // cannot fail after a successful dial
	conn := tls.Client(s.tcp, s.TLS(host))
	s.stream = conn
	s.reader.Reset(conn)
	if err := s.limit(ctx, conn.Handshake); err != nil {
		return fmt.Errorf("TLS handshake: %w", err)
	}
	return nil
}

// limit runs I/O, and interrupts it when ctx ends or the timeout passes.
func (s *socket) limit(ctx context.Context, run func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.timer.Reset(s.timeout)
	stop := context.AfterFunc(ctx, s.close)
	err := run()
	switch inTime := s.timer.Stop(); {
	case stop() && inTime:
		if err == nil && s.progress != nil {
			s.progress()
		}
		return markDisconnect(err)
	case ctx.Err() != nil:
		return ctx.Err()
	default:
		return noResponse(s.timeout)
	}
}

// exchange sends a request without changing its version, and returns the response.
func (s *socket) exchange(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return s.exchangeInto(ctx, req, clientconn.NewFrame)
}

func (s *socket) exchangeInto(ctx context.Context, req kmsg.Request, allocate func(int) []byte) (kmsg.Response, error) {
	dropNewerTags(req)
	s.correlationID++
	request := s.format.AppendRequest(s.scratch[:0], req, s.correlationID)
	var frame []byte
	var err error
	if s.unused {
		frame, err = s.firstRoundTrip(ctx, request)
	} else {
		frame, err = s.roundTrip(ctx, request, allocate)
	}
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	if err := clientconn.Decode(frame, resp); err != nil {
		return nil, err
	}
	return resp, nil
}

// roundTrip writes a request and reads its response.
func (s *socket) roundTrip(ctx context.Context, request []byte, allocate func(int) []byte) (frame []byte, err error) {
	err = s.limit(ctx, func() (err error) {
		if _, err = s.stream.Write(request); err == nil {
			frame, err = clientconn.ReadFrame(s.reader, s.correlationID, math.MaxInt32, allocate)
		}
		return err
	})
	if err == nil {
		s.used = s.Clock()
	}
	return frame, err
}
