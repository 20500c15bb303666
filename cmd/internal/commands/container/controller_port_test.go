package container

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
)

// sentConn is a connection on which the client has sent some bytes and then closed it.
type sentConn struct {
	net.Conn
	sent io.Reader
}

func (c sentConn) Read(p []byte) (int, error) { return c.sent.Read(p) }

func TestOnlyRequestsToTheControllerPortAreLogged(t *testing.T) {
	for sent, want := range map[string]int{"": 0, "\n": 0, "\x00\x00\x00\x0a\x00\x12\x00\x00": 1} {
		var log strings.Builder
		inspect := warnOfRequests(slog.New(slog.NewTextHandler(&log, nil)))
		conn, _ := net.Pipe()
		inspect(sentConn{conn, strings.NewReader(sent)})
		if strings.Count(log.String(), "TIDEMARK_CONTROLLER_OPEN=true") != want {
			t.Errorf("%q: %s", sent, &log)
		}
	}
}
