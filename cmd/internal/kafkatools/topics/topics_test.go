package topics

import (
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/tidemarktest"
)

// expect runs a command line and looks for want in its output, with all white space reduced to single spaces.
func expect(t *testing.T, line string, status int, want string) {
	t.Helper()
	var out strings.Builder
	got := Tool.Run(t.Context(), &cli.Env{Stdout: &out, Stderr: t.Output(), Now: time.Now}, strings.Fields(line))
	if got != status || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("%s: status %d, want %d and %q in:\n%s", line, got, status, want, &out)
	}
}

func TestLifeOfATopic(t *testing.T) {
	topic := "--topic orders --bootstrap-server " + tidemarktest.Start(t, tidemarktest.Options{}).Addr()
	expect(t, topic+" --create --config retention.ms=5000", 0, "Created topic orders.")
	expect(t, topic+" --create", 1, "already exists")
	expect(t, topic+" --alter --partitions 3", 0, "")
	expect(t, topic+" --describe", 0, "PartitionCount: 3")
	expect(t, topic+" --describe", 0, "retention.ms=5000")
	expect(t, topic+" --delete", 0, "")
	expect(t, topic+" --describe", 1, "does not exist")
}
