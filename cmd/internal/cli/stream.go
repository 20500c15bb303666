package cli

import (
	"bufio"
	"cmp"
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl"

	"tidemark/internal/base/await"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/clientconn"
)

// maxStreamResponse is far above the size of a Produce response.
const maxStreamResponse = 16 << 20

// A Stream sends many small requests of one API to one broker. It does not use the client library, which would not keep
// the requests in order, would replace a failed connection unnoticed, and needs a system call and two goroutines for
// each request. A Stream fails for good.
//
// One goroutine may call Add, Flush and KeepSession while another calls Receive, once for each request that has been
// added. Errors are not classified.
type Stream struct {
	conn      net.Conn
	session   clientconn.Session
	version   int16
	tidemark  bool
	formatter *kmsg.RequestFormatter
	timeout   time.Duration

	unsent []byte
	added  int32 // the correlation id of the next request

	reader   *bufio.Reader
	received atomic.Int32  // the correlation id of the next response
	progress await.Signal  // raised after each response
	throttle time.Duration // for how long the broker ignores the connection after its last response
}

// NewStream connects and logs in with the admin's settings. The caller closes the result.
func (a *Admin) NewStream(ctx context.Context, address string, key kmsg.Key) (*Stream, error) {
	conn, err := a.dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	id, _ := a.client.OptValue(kgo.ClientID).(string)
	s := &Stream{conn: conn, formatter: kmsg.NewRequestFormatter(kmsg.FormatterClientID(id)), timeout: a.attempt,
		reader: bufio.NewReader(conn), progress: await.NewSignal()}
	s.session = clientconn.Session{Exchange: s.exchange, Address: address, Clock: time.Now}
	if mechanisms, _ := a.client.OptValue(kgo.SASL).([]sasl.Mechanism); len(mechanisms) > 0 {
		s.session.SASL = mechanisms[0]
	}
	offered, err := s.open(ctx)
	if err == nil {
		s.tidemark = offered.HasKey(protocol.KeyFindRanges)
		s.version, err = a.commonVersion(offered, key)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// open logs in, and returns the versions that the broker offers.
func (s *Stream) open(ctx context.Context) (*kversion.Versions, error) {
	if err := s.session.AskVersions(ctx); isRejectedConnection(err) {
		return nil, errNewConnectionClosed // the admin's own connections have shown that the settings work
	} else if err != nil {
		return nil, err
	}
	if err := s.session.Login(ctx); err != nil {
		return nil, err
	}
	// Tidemark reveals one of its own APIs to this software name, which the first request could not carry.
	response, err := s.session.Request(ctx,
		&kmsg.ApiVersionsRequest{ClientSoftwareName: protocol.SearchSoftware, ClientSoftwareVersion: Version})
	if err != nil {
		return nil, err
	}
	offered := response.(*kmsg.ApiVersionsResponse)
	return kversion.FromApiVersionsResponse(offered), kerr.ErrorForCode(offered.ErrorCode)
}

// exchange sends a request of the session. No other request may be in flight.
func (s *Stream) exchange(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	defer context.AfterFunc(ctx, s.Close)()
	s.encode(request)
	if err := s.flush(time.Now().Add(s.timeout + s.throttle)); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	response := request.ResponseKind()
	if err := s.receive(response, 0); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	return response, nil
}

// KeepSession logs in again if the SASL session is about to expire, or has expired. It first waits for all responses,
// so the caller must have flushed its requests, and must cancel ctx if Receive fails.
func (s *Stream) KeepSession(ctx context.Context) error {
	if !s.session.MustReauthenticate() {
		return nil
	}
	for s.received.Load() != s.added {
		if !s.progress.Wait(ctx, time.Hour) {
			return ctx.Err()
		}
	}
	return s.session.Login(ctx)
}

// commonVersion returns the highest version of an API that both sides support.
func (a *Admin) commonVersion(offered *kversion.Versions, key kmsg.Key) (int16, error) {
	version, supported := offered.LookupMaxKeyVersion(key.Int16())
	if !supported {
		return 0, kerr.UnsupportedVersion
	}
	if limits, _ := a.client.OptValue(kgo.MaxVersions).(*kversion.Versions); limits != nil {
		own, _ := limits.LookupMaxKeyVersion(key.Int16())
		version = min(version, own)
	}
	return min(version, key.Request().MaxVersion()), nil
}

// IsTidemark reports whether the broker runs Tidemark.
func (s *Stream) IsTidemark() bool { return s.tidemark }

// Close ends the calls in progress.
func (s *Stream) Close() { s.conn.Close() }

// Add encodes a request for the next Flush, and returns the number of bytes that are waiting.
func (s *Stream) Add(request kmsg.Request) int {
	request.SetVersion(s.version)
	s.encode(request)
	return len(s.unsent)
}

func (s *Stream) encode(request kmsg.Request) {
	// The formatter needs an empty slice, and this one usually lets it write in place.
	s.unsent = append(s.unsent, s.formatter.AppendRequest(s.unsent[len(s.unsent):], request, s.added)...)
	s.added++
}

// Flush writes the requests that Add has encoded. It has no timeout, because that of Receive also covers the request.
func (s *Stream) Flush() error { return s.flush(time.Time{}) }

func (s *Stream) flush(deadline time.Time) error {
	if err := s.conn.SetWriteDeadline(deadline); err != nil {
		return err
	}
	_, err := s.conn.Write(s.unsent)
	s.unsent = s.unsent[:0]
	return err
}

// Receive decodes the next response. It waits for request.timeout.ms, plus the time that the request allows the broker.
func (s *Stream) Receive(response kmsg.Response, brokerTime time.Duration) error {
	response.SetVersion(s.version)
	return s.receive(response, brokerTime)
}

func (s *Stream) receive(response kmsg.Response, brokerTime time.Duration) error {
	if err := s.conn.SetReadDeadline(time.Now().Add(s.timeout + s.throttle + brokerTime)); err != nil {
		return err
	}
	frame, err := clientconn.ReadFrame(s.reader, s.received.Load(), maxStreamResponse, clientconn.NewFrame)
	if err != nil {
		return err
	}
	if err := clientconn.Decode(frame, response); err != nil {
		return err
	}
	if throttled, ok := response.(kmsg.ThrottleResponse); ok {
		ms, _ := throttled.Throttle()
		s.throttle = time.Duration(ms) * time.Millisecond
	}
	s.received.Add(1) // last, because KeepSession may then use the reader
	s.progress.Raise()
	return nil
}
