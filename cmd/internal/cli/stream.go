package cli

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/internal/kafka/protocol"
)

// maxStreamResponse is far above the size of a Produce response.
const maxStreamResponse = 16 << 20

// A Stream sends many small requests of one API to one broker. The client library only connects and logs in: it would
// not keep the requests in order, would replace a failed connection unnoticed, and needs a system call and two
// goroutines for each request. A Stream fails for good, also when the broker ends its SASL session.
//
// One goroutine may call Add and Flush while another calls Receive. Errors are not classified.
type Stream struct {
	conn      net.Conn
	version   int16
	tidemark  bool
	formatter *kmsg.RequestFormatter
	timeout   time.Duration

	unsent []byte
	added  int32 // the correlation id of the next request

	reader   *bufio.Reader
	received int32         // the correlation id of the next response
	throttle time.Duration // for how long the broker ignores the connection after its last response
}

// keptConn outlives the client that has dialed it.
type keptConn struct {
	net.Conn
	kept atomic.Bool
}

func (c *keptConn) Close() error {
	if c.kept.Load() {
		return nil
	}
	return c.Conn.Close()
}

// SetDeadline is how a client that closes interrupts its connections. It may do so after its Close has returned.
func (c *keptConn) SetDeadline(t time.Time) error {
	if c.kept.Load() {
		return nil
	}
	return c.Conn.SetDeadline(t)
}

// NewStream connects with the admin's settings. The caller closes the result.
func (a *Admin) NewStream(ctx context.Context, address string, key kmsg.Key) (*Stream, error) {
	idle, err := kgo.NewClient(a.connOptions...) // the library reveals its dialer only through a client
	if err != nil {
		return nil, err
	}
	dial := idle.OptValue(kgo.Dialer).(dialFunc)
	idle.Close()
	var dialed atomic.Pointer[keptConn]
	login, err := newConn(append(slices.Clip(a.connOptions),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			kept := &keptConn{Conn: conn}
			dialed.Store(kept)
			return kept, nil
		})), address)
	if err != nil {
		return nil, err
	}
	defer login.Close()
	offered, err := offeredVersions(ctx, login)
	if err != nil {
		return nil, err
	}
	version, err := a.commonVersion(offered, key)
	if err != nil {
		return nil, err
	}
	kept := dialed.Load()
	kept.kept.Store(true)
	id, _ := a.client.OptValue(kgo.ClientID).(string)
	return &Stream{conn: kept.Conn, version: version, formatter: kmsg.NewRequestFormatter(kmsg.FormatterClientID(id)),
		timeout: a.attempt, reader: bufio.NewReader(kept.Conn), tidemark: offered.HasKey(protocol.KeyFindRanges)}, nil
}

// offeredVersions uses the software name to which Tidemark reveals one of its own APIs.
func offeredVersions(ctx context.Context, conn *Conn) (*kversion.Versions, error) {
	request := &kmsg.ApiVersionsRequest{ClientSoftwareName: protocol.SearchSoftware, ClientSoftwareVersion: Version}
	response, err := Try[*kmsg.ApiVersionsResponse](ctx, conn, request)
	if err != nil {
		return nil, err
	}
	return kversion.FromApiVersionsResponse(response), kerr.ErrorForCode(response.ErrorCode)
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
	// The formatter needs an empty slice, and this one usually lets it write in place.
	s.unsent = append(s.unsent, s.formatter.AppendRequest(s.unsent[len(s.unsent):], request, s.added)...)
	s.added++
	return len(s.unsent)
}

// Flush writes the requests that Add has encoded. It has no timeout, because that of Receive also covers the request.
func (s *Stream) Flush() error {
	if err := s.conn.SetWriteDeadline(time.Time{}); err != nil {
		return err
	}
	_, err := s.conn.Write(s.unsent)
	s.unsent = s.unsent[:0]
	return err
}

// Receive decodes the next response. It waits for request.timeout.ms, plus the time that the request allows the broker.
func (s *Stream) Receive(response kmsg.Response, brokerTime time.Duration) error {
	if err := s.conn.SetReadDeadline(time.Now().Add(s.timeout + s.throttle + brokerTime)); err != nil {
		return err
	}
	var prefix [4]byte
	if _, err := io.ReadFull(s.reader, prefix[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(prefix[:])
	if size > maxStreamResponse {
		return fmt.Errorf("a response has %d bytes", size)
	}
	frame := kbin.Reader{Src: make([]byte, size)}
	if _, err := io.ReadFull(s.reader, frame.Src); err != nil {
		return err
	}
	if frame.Int32() != s.received {
		return errors.New("a response has the wrong correlation id")
	}
	s.received++
	response.SetVersion(s.version)
	if response.IsFlexible() {
		kmsg.SkipTags(&frame)
	}
	if err := response.ReadFrom(frame.Src); err != nil {
		return err
	}
	if throttled, ok := response.(kmsg.ThrottleResponse); ok {
		ms, _ := throttled.Throttle()
		s.throttle = time.Duration(ms) * time.Millisecond
	}
	return nil
}
