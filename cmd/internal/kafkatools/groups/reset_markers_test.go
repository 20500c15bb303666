package groups

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/clitest"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

func TestResetExplainsMarkers(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	must.Succeed(t, b.CreateTopic(t.Context(), "out", 2, nil))
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.TransactionalID("app"),
		kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer client.Close()
	for _, hours := range []time.Duration{9, 8, 7, 1} {
		must.Succeed(t, client.BeginTransaction())
		for p := range int32(2) {
			r := &kgo.Record{Topic: "out", Partition: p, Timestamp: time.Now().Add(-hours * time.Hour)}
			must.Succeed(t, client.ProduceSync(t.Context(), r).FirstErr())
		}
		must.Succeed(t, client.EndTransaction(t.Context(), hours != 9))
	}
	server, at := "--dry-run --bootstrap-server "+b.Addr(), formatUTC(time.Now().Add(-2*time.Hour).UnixMilli())
	reset := server + " --group g --reset-offsets --topic out"
	for _, want := range []string{"out-0: offset 1 is a transaction marker", "out-1: offset 1 is", "is at offset 6"} {
		clitest.ExpectCombined(t, Tool, reset+" --by-duration PT2H", 0, want)
		clitest.ExpectCombined(t, ShareTool, reset+" --to-datetime "+at, 0, want)
		clitest.ExpectCombined(t, StreamsResetTool, server+" --application-id g --input-topics out --to-datetime "+at, 0,
			want)
	}
	clitest.Expect(t, Tool, reset+" --to-datetime "+at, 0, "g out 0 1")

	var fetches atomic.Int64
	expectSilence := func(duration string, fault tidemarktest.Fault) {
		fetches.Store(0)
		fault.Match = func(*tidemarktest.Request) bool { return fetches.Add(1) > 0 }
		defer b.Inject(kmsg.Fetch, fault).Remove()
		var stderr strings.Builder
		env := &cli.Env{Stdout: t.Output(), Stderr: &stderr, Now: time.Now}
		status := Tool.Run(t.Context(), env, strings.Fields(reset+" --by-duration "+duration))
		if status != 0 || stderr.String() != newGroupHint || fetches.Load() != 1 {
			t.Errorf("%s: status %d after %d fetches: %s", duration, status, fetches.Load(), &stderr)
		}
	}
	expectSilence("PT10H", tidemarktest.Fault{Delay: 1})
	expectSilence("PT2H", tidemarktest.Fault{Err: kerr.TopicAuthorizationFailed})

	defer b.Inject(kmsg.Fetch, tidemarktest.Fault{Err: kerr.KafkaStorageError}).Remove()
	clitest.ExpectCombined(t, Tool, reset+" --by-duration PT2H", 0, "markers did not finish for out-0")
}
