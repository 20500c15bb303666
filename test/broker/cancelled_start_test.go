package broker_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

// startCancelledAt ends the context of startup at a line of its log, and expects startup to give up.
func startCancelledAt(t *testing.T, line string, o broker.Options) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o.Logger = slog.New(slog.NewTextHandler(brokertest.CancelAt{Text: line, Cancel: cancel}, nil))
	b, err := broker.Start(ctx, o)
	if err == nil {
		brokertest.Stop(t, b)
	}
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("a start that was cancelled at %q: got %v, want %v", line, err, context.Canceled)
	}
}

// Without the marker, the next startup would recover every log.
func TestStartCancelledBeforeLoadingKeepsTheCleanMarker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, dir, nil)
	brokertest.CreateTopic(t, b, "a")
	brokertest.Stop(t, b)
	startCancelledAt(t, "metadata log is open", broker.Options{Properties: map[string]string{"log.dirs": dir,
		"listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: ""}})
	if _, err := os.Stat(filepath.Join(dir, ".kafka_cleanshutdown")); err != nil {
		t.Errorf("clean marker: %v", err)
	}
}

func TestCancelledControllerDoesNotServe(t *testing.T) {
	t.Parallel()
	props := brokertest.CombinedNode("127.0.0.1:0")
	props["process.roles"], props["listeners"], props["log.dirs"] = "controller", "CONTROLLER://127.0.0.1:0", t.TempDir()
	// later starts have no feature to change
	brokertest.Stop(t, must.Value(brokertest.TryStart(t, broker.Options{Properties: props})))
	startCancelledAt(t, "metadata log is open", broker.Options{Properties: props})
}
