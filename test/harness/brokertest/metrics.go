package brokertest

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/test/harness/must"
	"tidemark/test/harness/scraper"
)

// Samples maps series, without the prefix "tidemark_", to their values.
type Samples map[string]float64

// Scrape reads the metrics from the admin port.
func Scrape(t *testing.T, b *broker.Broker) Samples {
	t.Helper()
	return SamplesOf(MetricsPage(t, b))
}

// SamplesOf returns Tidemark's own metrics on a page.
func SamplesOf(page scraper.Page) Samples {
	all := Samples{}
	for series, value := range page.Samples {
		if series, ok := strings.CutPrefix(series, "tidemark_"); ok {
			all[series] = value
		}
	}
	return all
}

// Positive stands for any value above 0 in [CheckSamples].
const Positive = -1

// CheckSamples compares the broker's current metrics with want.
func CheckSamples(t *testing.T, b *broker.Broker, want Samples) {
	t.Helper()
	Scrape(t, b).Check(t, want)
}

// Check compares the series that want lists.
func (all Samples) Check(t *testing.T, want Samples) {
	t.Helper()
	for series, value := range want {
		if got, ok := all[series]; !ok || got != value && (value != Positive || got <= 0) {
			t.Errorf("%s: got %v (present: %v), want %v", series, got, ok, value)
		}
	}
}

// StartWatched starts a broker with small internal topics and the topic "a".
func StartWatched(t *testing.T, dir string, topicConfigs map[string]*string) *broker.Broker {
	t.Helper()
	b := Start(t, dir, map[string]string{"offsets.topic.num.partitions": "1",
		"transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0"})
	must.Value(kadm.NewClient(Client(t, b)).CreateTopic(t.Context(), 1, 1, topicConfigs, "a"))
	return b
}

// ProduceAged writes one batch to the topic "a" whose records are the given numbers of hours old.
func ProduceAged(t *testing.T, c *kgo.Client, hours ...time.Duration) {
	t.Helper()
	result := kgo.AbortingFirstErrPromise(c)
	for _, age := range hours {
		c.Produce(t.Context(), &kgo.Record{Topic: "a", Timestamp: time.Now().Add(-age * time.Hour)}, result.Promise())
	}
	must.Value(0, c.Flush(t.Context()))
	must.Value(0, result.Err())
}

// CommitOffset commits an offset for partition 0 of the topic "a".
func CommitOffset(t *testing.T, c *kgo.Client, group string, offset int64) {
	t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("a", 0, offset, -1)
	must.Value(0, kadm.NewClient(c).CommitAllOffsets(t.Context(), group, offsets))
}
