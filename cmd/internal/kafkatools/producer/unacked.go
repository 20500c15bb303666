package producer

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/clientconf"
	"tidemark/internal/base/await"
)

// unackedWrites finds out whether the brokers have accepted the Produce requests of a producer with acks=0.
//
// A broker rejects such a request by closing the connection, which also discards the requests behind it. It handles
// the requests of a connection in order, so the response to a later request confirms all earlier ones. The client
// library uses a separate connection for Produce, so that later request has to be added to the connection itself.
type unackedWrites struct {
	clientID string
	timeout  time.Duration // for a confirmation
	warn     func(broker net.Addr)
	lost     atomic.Bool

	mu    sync.Mutex
	conns map[*unackedConn]struct{} // those that have carried a Produce request
}

const (
	// confirmDelay is the pause after which a connection asks for a confirmation. A broker that closes the connection
	// later, for example to restart, then does not cause a report of lost records.
	confirmDelay = 100 * time.Millisecond
	// confirmID is the correlation id of a confirmation. Those of the library are not negative.
	confirmID = -2
)

func newUnackedWrites(env *cli.Env, conf *clientconf.Producer, topic string) *unackedWrites {
	return &unackedWrites{clientID: conf.Text("client.id"), timeout: conf.Millis("delivery.timeout.ms"),
		conns: map[*unackedConn]struct{}{}, warn: func(broker net.Addr) {
			env.Log("WARN", senderLogger, fmt.Sprintf("Lost the connection to %s while writing to topic %s with acks=0, so "+
				"records may be missing", broker, topic))
		}}
}

func (u *unackedWrites) wrap(conn net.Conn) net.Conn {
	c := &unackedConn{Conn: conn, all: u, responded: await.NewSignal()}
	c.reading, c.endReading = context.WithCancel(context.Background())
	return c
}

// confirmAll waits until each request is confirmed or counts as lost.
func (u *unackedWrites) confirmAll(ctx context.Context) {
	u.mu.Lock()
	conns := slices.Collect(maps.Keys(u.conns))
	u.mu.Unlock()
	var running sync.WaitGroup
	for _, c := range conns {
		running.Go(func() {
			defer context.AfterFunc(ctx, func() { c.Conn.Close() })()
			c.confirm()
		})
	}
	running.Wait()
}

// unackedConn is a connection of the library, which writes one whole request at a time. It changes nothing until it
// carries a Produce request.
type unackedConn struct {
	net.Conn
	all        *unackedWrites
	responded  await.Signal
	reading    context.Context // ends when no more responses can arrive
	endReading context.CancelFunc

	deadlineMu sync.Mutex // held to change produces or the read deadline
	produces   atomic.Bool

	mu          sync.Mutex // held during a write and a confirmation
	unconfirmed bool
	largest     int // bytes of a request
	pause       *time.Timer
}

// Write waits for a confirmation if a Produce request is the largest so far. That is rare, and it ensures that no other
// request is lost behind one that is too large.
func (c *unackedConn) Write(request []byte) (int, error) {
	if len(request) < 6 || kmsg.Key(binary.BigEndian.Uint16(request[4:])) != kmsg.Produce {
		return c.Conn.Write(request)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.produces.Load() {
		c.beginProducing()
	}
	n, err := c.Conn.Write(request)
	if err != nil { // the library sends the request again, and no other can follow a part of it
		c.Conn.Close()
		return n, err
	}
	c.unconfirmed = true
	c.pause.Reset(confirmDelay)
	if n > c.largest {
		c.largest = n
		c.confirmLocked()
	}
	return n, nil
}

func (c *unackedConn) beginProducing() {
	c.pause = time.AfterFunc(confirmDelay, c.confirm)
	c.all.mu.Lock()
	c.all.conns[c] = struct{}{}
	c.all.mu.Unlock()
	c.deadlineMu.Lock()
	defer c.deadlineMu.Unlock()
	c.produces.Store(true)
	_ = c.Conn.SetReadDeadline(time.Time{}) // if the connection is closed, the write fails too
}

// SetReadDeadline ignores the deadline after which the library would stop reading from a silent connection.
func (c *unackedConn) SetReadDeadline(deadline time.Time) error {
	c.deadlineMu.Lock()
	defer c.deadlineMu.Unlock()
	if c.produces.Load() && deadline.After(time.Now()) {
		return nil
	}
	return c.Conn.SetReadDeadline(deadline)
}

// Read consumes all responses after the first Produce request, which the library would only discard.
func (c *unackedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if !c.produces.Load() {
		return n, err
	}
	for responses := io.MultiReader(bytes.NewReader(p[:n]), c.Conn); err == nil; {
		err = c.readResponse(responses)
	}
	c.Conn.Close() // so that the next write fails, instead of filling the socket's buffer
	c.endReading()
	return 0, err
}

func (c *unackedConn) readResponse(r io.Reader) error {
	var header struct{ Size, CorrelationID int32 }
	if err := binary.Read(r, binary.BigEndian, &header); err != nil {
		return err
	}
	if header.CorrelationID == confirmID { // some other brokers respond to Produce despite acks=0
		c.responded.Raise()
	}
	_, err := io.CopyN(io.Discard, r, int64(header.Size)-4)
	return err
}

// Close confirms the last requests, because the library also replaces a connection whose login is about to expire.
func (c *unackedConn) Close() error {
	c.confirm()
	c.all.mu.Lock()
	delete(c.all.conns, c)
	c.all.mu.Unlock()
	return c.Conn.Close()
}

func (c *unackedConn) confirm() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.confirmLocked()
}

func (c *unackedConn) confirmLocked() {
	if !c.unconfirmed {
		return
	}
	c.unconfirmed = false
	if !c.roundTrip() {
		c.Conn.Close()
		c.all.lost.Store(true)
		c.all.warn(c.RemoteAddr())
	}
}

// roundTrip reports whether the broker responds to ApiVersions, which needs no permission.
func (c *unackedConn) roundTrip() bool {
	defer time.AfterFunc(c.all.timeout, func() { c.Conn.Close() }).Stop()
	request := kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.all.clientID)).AppendRequest(nil,
		kmsg.NewPtrApiVersionsRequest(), confirmID)
	if _, err := c.Conn.Write(request); err != nil {
		return false
	}
	select {
	case <-c.responded:
		return true
	case <-c.reading.Done():
		return len(c.responded) > 0
	}
}
