package settings

import (
	"log/slog"
	"strings"
	"testing"

	"tidemark/internal/config"
	"tidemark/test/harness/must"
)

func TestSocketBuffersAreFixedOnlyIfSet(t *testing.T) {
	for value, want := range map[string]struct {
		bytes, replica int32
		warnings       int
	}{"": {-1, -1, 0}, "-1": {-1, -1, 0}, "1048576": {1 << 20, 1 << 20, 0}, "102400": {102400, 102400, 2},
		"65536": {65536, -1, 0}} {
		props := map[string]string{"process.roles": "broker", "node.id": "2", "controller.listener.names": "CONTROLLER",
			"controller.quorum.bootstrap.servers": "127.0.0.1:1"}
		for _, prefix := range []string{"socket.send", "socket.receive", "replica.socket.receive"} {
			if value != "" {
				props[prefix+".buffer.bytes"] = value
			}
		}
		c := must.Value(config.NewNode(props)).Broker()
		var log strings.Builder
		WarnOfSocketBuffers(slog.New(slog.NewTextHandler(&log, nil)), c)
		got := [3]int32{c.SocketSendBufferBytes, c.SocketReceiveBufferBytes, c.Member.ReceiveBufferBytes}
		if got != [3]int32{want.bytes, want.bytes, want.replica} || strings.Count(log.String(), "\n") != want.warnings {
			t.Errorf("%q: sizes %v, log %q", value, got, log.String())
		}
	}
}
