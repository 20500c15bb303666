package consumer

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/state"
	"tidemark/tidemarktest"
)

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
	clitest.Expect(t, ConsoleTool, server+" --topic orders --from-beginning --max-messages 2", 0, "one two")
	clitest.Expect(t, ConsoleTool,
		server+" --topic orders --partition 0 --offset 1 --max-messages 1 --formatter-property print.offset=true",
		0, "Offset:1 two")

	update := state.Encode(state.Record{Update: true, Segment: tier.Segment{State: tier.CopyFinished}})
	if err := client.ProduceSync(t.Context(), kgo.SliceRecord(update)).FirstErr(); err != nil {
		t.Fatal(err)
	}
	clitest.Expect(t, ConsoleTool, server+" --topic orders --partition 0 --offset 2 --max-messages 1 --formatter "+
		remoteFormatter, 0, "partition: 0, offset: 2, value: RemoteLogSegmentMetadataUpdate{")
}
