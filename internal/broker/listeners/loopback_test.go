package listeners

import (
	"context"
	"net"
	"testing"

	"tidemark/internal/kafka/protocol"
)

type connFromIPv6 struct{ net.Conn }

func (connFromIPv6) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv6loopback, Port: 1234} }

func TestHandshakeOnTheSecondSocketSeesIPv4(t *testing.T) {
	var l Listener
	l.TLS = func(_ context.Context, plain net.Conn) (net.Conn, protocol.Principal, error) {
		return plain, protocol.Anonymous, nil
	}
	conn, _, _ := l.onIPv6Loopback().TLS(t.Context(), connFromIPv6{})
	if got := conn.RemoteAddr().String(); got != "127.0.0.1:1234" {
		t.Errorf("the client is %s", got)
	}
}
