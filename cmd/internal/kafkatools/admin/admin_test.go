package admin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/tidemarktest"
)

// expect runs a command line and looks for want in its output, with all white space reduced to single spaces.
func expect(t *testing.T, tool cli.Tool, line string, status int, want string) {
	t.Helper()
	var out strings.Builder
	got := tool.Run(t.Context(), &cli.Env{Stdout: &out, Stderr: t.Output(), Now: time.Now}, strings.Fields(line))
	if got != status || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("%s: status %d, want %d and %q in:\n%s", line, got, status, want, &out)
	}
}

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
	expect(t, GetOffsetsTool, server, 0, "orders:0:2")
	expect(t, LogDirsTool, server+" --describe", 0, `"partition":"orders-0"`)
	expect(t, QuorumTool, server+" describe --status", 0, "LeaderId: 1")
	expect(t, ClusterTool, "list-endpoints "+server, 0, strings.Replace(b.Addr(), ":", " ", 1)+" null unfenced broker")
	expect(t, APIVersionsTool, server, 0, "Produce(0): 0 to 13 [usable: 13]")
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
