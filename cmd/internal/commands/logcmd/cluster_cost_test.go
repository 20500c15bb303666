package logcmd

import (
	"context"
	"crypto/rand"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

func TestStopAtTheMaximumLatenessIsPartial(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	client, value := tieredNode{T: t}.dial(b.Addr()), make([]byte, 100<<10)
	must.Value(rand.Read(value))
	for _, topic := range []string{"CreateTime", "LogAppendTime"} {
		must.Succeed(t, b.CreateTopic(t.Context(), topic, 1, map[string]string{"message.timestamp.type": topic}))
		for _, hours := range []time.Duration{9, 2, 2, 2, 9} {
			must.Succeed(t, client.ProduceSync(t.Context(),
				&kgo.Record{Topic: topic, Value: value, Timestamp: time.Now().Add(-hours * time.Hour)}).FirstErr())
		}
	}
	hideFindRanges(b)
	flags := " --bootstrap-server " + b.Addr() + " --to " + time.Now().Add(-5*time.Hour).Format(time.RFC3339) + " --topic "
	for _, command := range []string{"cat", "cat --last 1", "top", "histogram --by hour", "export -o " + t.TempDir()} {
		expectOmitted(t, "max-lateness", "from offset 2 on", command+flags+"CreateTime --max-lateness 1h")
	}
	expectLog(t, "histogram --by hour --json"+flags+"CreateTime --max-lateness 1h", 1,
		`"omitted":[{"kind":"max-lateness"`)
	expectComplete(t, "cat"+flags+"CreateTime --max-lateness 4h")
	expectComplete(t, "cat"+flags+"LogAppendTime")
}

// hideFindRanges makes the tools treat a broker like Kafka.
func hideFindRanges(b *tidemarktest.Broker) {
	b.Inject(kmsg.ApiVersions, tidemarktest.Fault{After: true,
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			versions := r.Response.(*kmsg.ApiVersionsResponse)
			versions.ApiKeys = slices.DeleteFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
				return k.ApiKey == protocol.KeyFindRanges
			})
			return versions
		}})
}
