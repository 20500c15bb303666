//go:build long

package admin

import (
	"io"
	"net"
	"testing"
	"time"
)

// A few such requests would otherwise hold all connections of the admin port.
func TestPortEndsARequestWithoutItsBody(t *testing.T) {
	t.Parallel()
	conn := must(net.Dial("tcp", open(t).Address()))
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(20 * readTimeout))
	must(io.WriteString(conn, "GET /live HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n"))
	if _, err := io.ReadAll(conn); err != nil {
		t.Error(err)
	}
}
