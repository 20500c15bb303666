package transactions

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

func TestOpenTransaction(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	if err := b.CreateTopic(t.Context(), "orders", 1, nil); err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("orders"), kgo.TransactionalID("tx"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("one"), kgo.StringRecord("two")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	server := "--bootstrap-server " + b.Addr()
	expect(t, server+" list", 0, "Ongoing")
	expect(t, server+" describe --transactional-id tx", 0, "orders-0")
	expect(t, server+" describe --transactional-id unknown", 1, "")
	expect(t, server+" forceTerminateTransaction --transactionalId tx", 0, "")
	if client.EndTransaction(t.Context(), kgo.TryCommit) == nil {
		t.Error("a terminated transaction was committed")
	}
}
