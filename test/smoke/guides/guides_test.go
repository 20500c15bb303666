//go:build oracle

// Package guides runs whole secure configurations with the tidemark binary, as an operator would.
package guides

import (
	"os"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/proc"
)

const security = "org.apache.kafka.common.security."

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	check(t, err)
	return string(data)
}

// logs waits for a text in the log of p. It returns false if the process ends without it.
func logs(t *testing.T, p *proc.Process, text string) bool {
	t.Helper()
	for timeout := time.After(proc.Patience); !strings.Contains(p.Log(), text); {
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
