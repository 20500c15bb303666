//go:build oracle

// Package guides runs the guides to clusters, security and tiered storage, and whole secure configurations, with the
// tidemark binary, as an operator would. It needs OpenSSL, curl, MIT Kerberos, rclone and Java, but starts no Kafka
// broker.
//
//	go test -tags oracle ./test/smoke/guides
package guides

import (
	"os"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

const security = "org.apache.kafka.common.security."

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	must.Succeed(t, err)
	return string(data)
}

// logs waits for a text in the log of p. It returns false if the process ends without it.
func logs(t *testing.T, p *proc.Process, text string) bool {
	t.Helper()
	for timeout := time.After(proc.Timeout); !strings.Contains(p.Log(), text); {
		select {
		case <-p.Ended():
			return strings.Contains(p.Log(), text)
		case <-timeout:
			t.Fatalf("no %q in the log:\n%s", text, p.Log())
		case <-time.After(5 * time.Millisecond):
		}
	}
	return true
}

const ready = "tidemark is ready"

func mustLog(t *testing.T, p *proc.Process, text string) {
	t.Helper()
	if !logs(t, p, text) {
		t.Fatalf("the broker ended without logging %q:\n%s", text, p.Log())
	}
}
