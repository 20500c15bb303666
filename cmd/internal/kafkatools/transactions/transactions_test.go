package transactions

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/tidemarktest"
)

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
	clitest.Expect(t, Tool, server+" list", 0, "Ongoing")
	clitest.Expect(t, Tool, server+" describe --transactional-id tx", 0, "orders-0")
	clitest.Expect(t, Tool, server+" describe --transactional-id unknown", 1, "")
	clitest.Expect(t, Tool, server+" forceTerminateTransaction --transactionalId tx", 0, "")
	if client.EndTransaction(t.Context(), kgo.TryCommit) == nil {
		t.Error("a terminated transaction was committed")
	}
}
