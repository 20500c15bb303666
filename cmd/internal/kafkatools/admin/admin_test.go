package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/tidemarktest"
)

func TestToolsAgainstABroker(t *testing.T) {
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
	clitest.Expect(t, GetOffsetsTool, server, 0, "orders:0:2")
	clitest.Expect(t, LogDirsTool, server+" --describe", 0, `"partition":"orders-0"`)
	clitest.Expect(t, QuorumTool, server+" describe --status", 0, "LeaderId: 1")
	clitest.ExpectCombined(t, QuorumTool, server+" remove-controller -i 1 -d "+someDirectory, 1,
		"a single node has no quorum")
	clitest.Expect(t, ClusterTool, "list-endpoints "+server, 0,
		strings.Replace(b.Addr(), ":", " ", 1)+" null unfenced broker")
	clitest.Expect(t, APIVersionsTool, server, 0, "Produce(0): 0 to 13 [usable: 13]")
}

func TestVersionsThatTheClientCannotUse(t *testing.T) {
	lines := versionLines([]kmsg.ApiVersionsResponseApiKey{
		{ApiKey: 1, MaxVersion: 3}, {ApiKey: 2, MinVersion: 50, MaxVersion: 50}, {ApiKey: 999, MaxVersion: 1}})
	for _, want := range []string{"Produce(0): UNSUPPORTED", "Fetch(1): 0 to 3 [unusable: node too old]",
		"ListOffsets(2): 50 [unusable: node too new]", "UNKNOWN(999): 0 to 1"} {
		if !slices.Contains(lines, want) {
			t.Errorf("no %q in %q", want, lines)
		}
	}
}
