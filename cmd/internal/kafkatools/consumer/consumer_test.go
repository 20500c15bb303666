package consumer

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
	got := ConsoleTool.Run(t.Context(), &cli.Env{Stdout: &out, Stderr: t.Output(), Now: time.Now}, strings.Fields(line))
	if got != status || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("%s: status %d, want %d and %q in:\n%s", line, got, status, want, &out)
	}
}

func TestConsoleConsumer(t *testing.T) {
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
	expect(t, server+" --topic orders --from-beginning --max-messages 2", 0, "one two")
	expect(t, server+" --topic orders --partition 0 --offset 1 --max-messages 1 --formatter-property print.offset=true",
		0, "Offset:1 two")
}
