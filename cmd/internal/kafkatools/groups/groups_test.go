package groups

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/tidemarktest"
)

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
	clitest.Expect(t, Tool, server+" --group g --topic orders --reset-offsets --to-offset 1 --execute", 0, "g orders 0 1")
	clitest.Expect(t, Tool, server+" --group g --topic orders --reset-offsets --to-earliest --dry-run", 0, "g orders 0 0")
	clitest.Expect(t, Tool, server+" --group g --describe", 0, "g orders 0 1 2 1") // partition, offset, log end, lag
	clitest.Expect(t, Tool, server+" --group g --delete", 0, "was successful")
}
