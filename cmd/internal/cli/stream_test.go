package cli

import (
	"net"
	"testing"
	"time"

	"tidemark/test/harness/must"
)

func TestKeptConnectionOutlivesItsClient(t *testing.T) {
	client, broker := net.Pipe()
	defer client.Close()
	conn := &keptConn{Conn: client}
	conn.kept.Store(true)
	must.Succeed(t, conn.SetDeadline(time.Now().Add(-time.Second)), conn.Close())
	go func() { _, _ = broker.Write([]byte{1}) }()
	if _, err := client.Read(make([]byte, 1)); err != nil {
		t.Error(err)
	}
}
