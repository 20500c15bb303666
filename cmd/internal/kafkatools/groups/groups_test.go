package groups

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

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

func TestResetDescribeDelete(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	if err := b.CreateTopic(t.Context(), "orders", 1, nil); err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("one"), kgo.StringRecord("two")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	server := "--bootstrap-server " + b.Addr()
	expect(t, server+" --group g --topic orders --reset-offsets --to-offset 1 --execute", 0, "g orders 0 1")
	expect(t, server+" --group g --topic orders --reset-offsets --to-earliest --dry-run", 0, "g orders 0 0")
	expect(t, server+" --group g --describe", 0, "g orders 0 1 2 1") // partition, offset, log end, lag
	expect(t, server+" --group g --delete", 0, "was successful")
}
