package broker

import (
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/scraper"
)

// samples maps series, without the prefix "tidemark_", to their values.
type samples map[string]float64

func scrape(t *testing.T, b *Broker) samples {
	t.Helper()
	return scrapeWithin(t, b, time.Minute)
}

func scrapeText(b *Broker, patience time.Duration) string {
	var text strings.Builder
	b.base.metrics.Scrape(&text, patience)
	return text.String()
}

func scrapeWithin(t *testing.T, b *Broker, patience time.Duration) samples {
	t.Helper()
	body := scrapeText(b, patience)
	all := samples{}
	for series, value := range must(scraper.Parse(body)).Samples {
		if series, ok := strings.CutPrefix(series, "tidemark_"); ok {
			all[series] = value
		}
	}
	return all
}

// positive stands for any value above 0 in checkSamples.
const positive = -1

func checkSamples(t *testing.T, b *Broker, want samples) {
	t.Helper()
	all := scrape(t, b)
	for series, value := range want {
		if got, ok := all[series]; !ok || got != value && (value != positive || got <= 0) {
			t.Errorf("%s: got %v (present: %v), want %v", series, got, ok, value)
		}
	}
}

// startWatched starts a broker with small internal topics and the topic "a".
func startWatched(t *testing.T, dir string, topicConfigs map[string]*string) *Broker {
	t.Helper()
	b := startBroker(t, dir, map[string]string{"offsets.topic.num.partitions": "1",
		"transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0"})
	must(kadm.NewClient(client(t, b)).CreateTopic(t.Context(), 1, 1, topicConfigs, "a"))
	return b
}

// produceAged writes one batch to the topic "a" whose records are the given numbers of hours old.
func produceAged(t *testing.T, c *kgo.Client, hours ...time.Duration) {
	t.Helper()
	result := kgo.AbortingFirstErrPromise(c)
	for _, age := range hours {
		c.Produce(t.Context(), &kgo.Record{Topic: "a", Timestamp: time.Now().Add(-age * time.Hour)}, result.Promise())
	}
	must(0, c.Flush(t.Context()))
	must(0, result.Err())
}

func commitOffset(t *testing.T, c *kgo.Client, group string, offset int64) {
	t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("a", 0, offset, -1)
	must(0, kadm.NewClient(c).CommitAllOffsets(t.Context(), group, offsets))
}

func checkLag(t *testing.T, b *Broker, group string, records, hours float64) {
	t.Helper()
	all := scrape(t, b)
	for _, series := range []string{`group_lag_%s{group=%q}`, `group_topic_lag_%s{group=%q,topic="a"}`} {
		gotRecords, ok := all[fmt.Sprintf(series, "records", group)]
		seconds := all[fmt.Sprintf(series, "seconds", group)]
		if !ok || gotRecords != records || math.Round(seconds/3600) != hours || hours == 0 && seconds != 0 {
			t.Errorf("%s: %v records and %v s, want %v and %v h", group, gotRecords, seconds, records, hours)
		}
	}
}

func TestTrafficAndLogMetrics(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := startWatched(t, dir, map[string]*string{"max.message.bytes": new("500"), "retention.bytes": new("1000"),
		"flush.messages": new("1")})
	c := client(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()))
	produceValues(t, c, "a", 0, 5)
	consumeValues(t, b, "a", 5)
	if c.ProduceSync(t.Context(), &kgo.Record{Topic: "a", Value: make([]byte, 1000)}).FirstErr() == nil {
		t.Fatal("the large record was accepted")
	}
	size := float64(must(os.Stat(dir + "/a-0/00000000000000000000.log")).Size())
	const topic, partition = `{topic="a"}`, `{topic="a",partition="0"}`
	totals := samples{"bytes_in_total": size, "bytes_out_total": size, "records_in_total": 5, "produces_total": 6,
		"failed_produces_total": 1, "bytes_rejected_total": 1070, "fetches_total": positive}
	want := samples{"topic_size_bytes" + topic: size, "log_size_bytes": size, "partition_size_bytes" + partition: size,
		"partition_retention_size_ratio" + partition: size / 1000, "partition_segments" + partition: 1,
		"partition_start_offset" + partition: 0, "partition_end_offset" + partition: 5, "producer_ids": 1,
		"flush_seconds_sum": positive, `api_request_bytes_total{api="Produce"}`: positive, "ready": 1,
		`request_phase_seconds_total{api="Produce",phase="local"}`:         positive,
		`request_phase_seconds_total{api="Produce",phase="response_send"}`: positive,
		`request_phase_seconds_total{api="Produce",phase="remote"}`:        0}
	for name, value := range totals {
		want[name], want["topic_"+name+topic] = value, value
	}
	checkSamples(t, b, want)

	must(kadm.NewClient(c).DeleteTopic(t.Context(), "a"))
	checkSamples(t, b, totals)
	for series := range scrape(t, b) {
		if strings.Contains(series, `topic="a"`) {
			t.Errorf("%s outlives its topic", series)
		}
	}
}

func TestConversionMetrics(t *testing.T) {
	t.Parallel()
	b := startWatched(t, t.TempDir(), nil)
	old := client(t, b, kgo.MaxVersions(kversion.V0_10_0()), kgo.DisableIdempotentWrite(), kgo.ConsumeTopics("a"))
	produceValues(t, old, "a", 0, 1)
	must(0, old.PollFetches(t.Context()).Err())
	checkSamples(t, b, samples{`conversion_seconds_total{api="Produce"}`: positive, "records_in_total": 1,
		`conversion_seconds_total{api="Fetch"}`: positive, `temporary_memory_bytes_total{use="conversion"}`: positive})
}

func TestLagMetrics(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		b := startWatched(t, t.TempDir(), nil)
		c := client(t, b, kgo.ManualFlushing())
		produceAged(t, c, 9, 8, 7)
		produceAged(t, c, 5, 5)
		const group = "odd \"name\"\n"
		for offset, hours := range []float64{9, 8, 7, 5, 5, 0, 0} {
			commitOffset(t, c, group, int64(offset))
			checkLag(t, b, group, float64(max(0, 5-offset)), hours)
		}
		commitOffset(t, c, group, 0)
		checkLag(t, b, group, 5, 9)
		var before kadm.Offsets
		before.AddOffset("a", 0, 2, -1)
		must(kadm.NewClient(c).DeleteRecords(t.Context(), before))
		checkLag(t, b, group, 5, 7)
		checkSamples(t, b, samples{"lag_records": 5, "group_offsets": 1, "group_offset_commits_total": 8,
			`groups{protocol="classic",state="Empty"}`: 1, `coordinator_load_seconds_count{coordinator="group"}`: 1})
		must(kadm.NewClient(c).DeleteOffsets(t.Context(), group, before.TopicsSet()))
		checkSamples(t, b, samples{"lag_records": 0, "group_offsets": 0, "group_offset_deletions_total": 1})
	})
}

func TestTransactionMetrics(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		b := startWatched(t, t.TempDir(), nil)
		c := client(t, b, kgo.ManualFlushing(), kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
		commitOffset(t, c, "g", 0)
		must(0, c.BeginTransaction())
		produceAged(t, c, 3, 3)
		checkSamples(t, b, samples{"partitions_with_late_transactions": 1, "max_last_stable_offset_lag": 2,
			`partition_last_stable_offset_lag{topic="a",partition="0"}`: 2})
		checkLag(t, b, "g", 2, 3)

		must(0, c.EndTransaction(t.Context(), kgo.TryAbort))
		eventually.True(t, "the marker", func() bool { return scrape(t, b)["max_last_stable_offset_lag"] == 0 })
		checkLag(t, b, "g", 3, 0)
		checkSamples(t, b, samples{"partitions_with_late_transactions": 0})
		must(0, c.BeginTransaction())
		produceAged(t, c, 2)
		checkLag(t, b, "g", 4, 2)
	})
}

func TestRebalanceMetrics(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		b := startWatched(t, t.TempDir(), nil)
		c := client(t, b, kgo.ConsumerGroup("old"), kgo.ConsumeTopics("a"))
		produceValues(t, c, "a", 0, 1)
		must(0, c.PollFetches(t.Context()).Err())
		join := &kmsg.ConsumerGroupHeartbeatRequest{Group: "new", MemberID: "m", RebalanceTimeoutMillis: 600000,
			SubscribedTopicNames: []string{"a"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
		must(join.RequestWith(t.Context(), c))
		none := []kmsg.TaskIDs{}
		app := &kmsg.StreamsGroupHeartbeatRequest{Group: "app", MemberID: "m", ActiveTasks: none, StandbyTasks: none,
			WarmupTasks: none, Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
				Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SourceTopics: []string{"absent"}}}}}
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(app.Key(), 0)
		node := client(t, b, kgo.MaxVersions(versions)).SeedBrokers()[0]
		for must(app.RequestWith(t.Context(), node)).ErrorCode == kerr.CoordinatorLoadInProgress.Code {
			time.Sleep(time.Millisecond)
		}
		checkSamples(t, b, samples{`group_members{group="app"}`: 1, `group_rebalances_total{protocol="streams"}`: 1,
			`groups{protocol="streams",state="NotReady"}`: 1})
		checkSamples(t, b, samples{`group_members{group="old"}`: 1, `group_members{group="new"}`: 1,
			`group_rebalances_total{protocol="classic"}`: positive, `group_rebalances_total{protocol="consumer"}`: 1,
			`groups{protocol="consumer",state="Stable"}`: 1})
	})
}
