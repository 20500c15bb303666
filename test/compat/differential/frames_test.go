package differential

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/pair"
	"tidemark/test/harness/rawclient"
)

const (
	closedOutcome  = "closed"
	waitingOutcome = "no response, connection open"
)

// responseTimeout is how long a response may take.
const responseTimeout = 30 * time.Second

// conn is a connection on which a missing response is an outcome to compare, and not an error.
type conn struct {
	*rawclient.Conn
	closed bool
}

func (c *conn) close() {
	c.closed = true
	c.Close()
}

func (c *conn) roundTrip(t *testing.T, req kmsg.Request) pair.Response {
	t.Helper()
	c.send(req)
	return c.receive(t, req)
}

// send writes a request. If that fails, the next receive reports a closed connection.
func (c *conn) send(req kmsg.Request) {
	if c.Send(req) != nil {
		c.close()
	}
}

func (c *conn) receive(t *testing.T, req kmsg.Request) pair.Response {
	t.Helper()
	body, err := c.ReceiveBody(req)
	if err != nil {
		c.close()
		return pair.Response{Failure: outcomeOf(t, err)}
	}
	return pair.Response{Body: body}
}

// outcomeOf describes a failed read. A malformed response fails the test.
func outcomeOf(t *testing.T, err error) string {
	t.Helper()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return waitingOutcome
	}
	if _, broken := errors.AsType[net.Error](err); !broken && !errors.Is(err, io.EOF) {
		t.Errorf("malformed response: %v", err)
	}
	return closedOutcome
}

// frame puts the size before a body.
func frame(body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}
