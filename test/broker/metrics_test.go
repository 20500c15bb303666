package broker_test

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

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

func checkLag(t *testing.T, b *broker.Broker, group string, records, hours float64) {
	t.Helper()
	all := brokertest.Scrape(t, b)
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
	b := brokertest.StartWatched(t, dir, map[string]*string{"max.message.bytes": new("500"),
		"retention.bytes": new("1000"),
		"flush.messages":  new("1")})
	c := brokertest.Client(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()))
	brokertest.ProduceValues(t, c, "a", 0, 5)
	brokertest.ConsumeValues(t, b, "a", 5)
	if c.ProduceSync(t.Context(), &kgo.Record{Topic: "a", Value: make([]byte, 1000)}).FirstErr() == nil {
		t.Fatal("the large record was accepted")
	}
	size := float64(must.Value(os.Stat(dir + "/a-0/00000000000000000000.log")).Size())
	const topic, partition = `{topic="a"}`, `{topic="a",partition="0"}`
	totals := brokertest.Samples{"bytes_in_total": size, "bytes_out_total": size, "records_in_total": 5,
		"produces_total":        6,
		"failed_produces_total": 1, "bytes_rejected_total": 1070, "fetches_total": brokertest.Positive}
	want := brokertest.Samples{"topic_size_bytes" + topic: size, "log_size_bytes": size,
		"partition_size_bytes" + partition:           size,
		"partition_retention_size_ratio" + partition: size / 1000, "partition_segments" + partition: 1,
		"partition_start_offset" + partition: 0, "partition_end_offset" + partition: 5, "producer_ids": 1,
		"flush_seconds_sum": brokertest.Positive, `api_request_bytes_total{api="Produce"}`: brokertest.Positive, "ready": 1,
		`request_phase_seconds_total{api="Produce",phase="local"}`:         brokertest.Positive,
		`request_phase_seconds_total{api="Produce",phase="response_send"}`: brokertest.Positive,
		`request_phase_seconds_total{api="Produce",phase="remote"}`:        0}
	for name, value := range totals {
		want[name], want["topic_"+name+topic] = value, value
	}
	brokertest.CheckSamples(t, b, want)

	must.Value(kadm.NewClient(c).DeleteTopic(t.Context(), "a"))
	brokertest.CheckSamples(t, b, totals)
	for series := range brokertest.Scrape(t, b) {
		if strings.Contains(series, `topic="a"`) {
			t.Errorf("%s outlives its topic", series)
		}
	}
}

func TestConversionMetrics(t *testing.T) {
	t.Parallel()
	b := brokertest.StartWatched(t, t.TempDir(), nil)
	old := brokertest.Client(t, b, kgo.MaxVersions(kversion.V0_10_0()), kgo.DisableIdempotentWrite(),
		kgo.ConsumeTopics("a"))
	brokertest.ProduceValues(t, old, "a", 0, 1)
	must.Value(0, old.PollFetches(t.Context()).Err())
	brokertest.CheckSamples(t, b, brokertest.Samples{`conversion_seconds_total{api="Produce"}`: brokertest.Positive,
		"records_in_total":                               1,
		`conversion_seconds_total{api="Fetch"}`:          brokertest.Positive,
		`temporary_memory_bytes_total{use="conversion"}`: brokertest.Positive})
}

func TestLagMetrics(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		b := brokertest.StartWatched(t, t.TempDir(), nil)
		c := brokertest.Client(t, b, kgo.ManualFlushing())
		brokertest.ProduceAged(t, c, 9, 8, 7)
		brokertest.ProduceAged(t, c, 5, 5)
		const group = "odd \"name\"\n"
		for offset, hours := range []float64{9, 8, 7, 5, 5, 0, 0} {
			brokertest.CommitOffset(t, c, group, int64(offset))
			checkLag(t, b, group, float64(max(0, 5-offset)), hours)
		}
		brokertest.CommitOffset(t, c, group, 0)
		checkLag(t, b, group, 5, 9)
		var before kadm.Offsets
		before.AddOffset("a", 0, 2, -1)
		must.Value(kadm.NewClient(c).DeleteRecords(t.Context(), before))
		checkLag(t, b, group, 5, 7)
		brokertest.CheckSamples(t, b, brokertest.Samples{"lag_records": 5, "group_offsets": 1,
			"group_offset_commits_total":               8,
			`groups{protocol="classic",state="Empty"}`: 1, `coordinator_load_seconds_count{coordinator="group"}`: 1})
		must.Value(kadm.NewClient(c).DeleteOffsets(t.Context(), group, before.TopicsSet()))
		brokertest.CheckSamples(t, b, brokertest.Samples{"lag_records": 0, "group_offsets": 0,
			"group_offset_deletions_total": 1})
	})
}

func TestTransactionMetrics(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		b := brokertest.StartWatched(t, t.TempDir(), nil)
		c := brokertest.Client(t, b, kgo.ManualFlushing(), kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
		brokertest.CommitOffset(t, c, "g", 0)
		must.Value(0, c.BeginTransaction())
		brokertest.ProduceAged(t, c, 3, 3)
		brokertest.CheckSamples(t, b, brokertest.Samples{"partitions_with_late_transactions": 1,
			"max_last_stable_offset_lag":                                2,
			`partition_last_stable_offset_lag{topic="a",partition="0"}`: 2})
		checkLag(t, b, "g", 2, 3)

		must.Value(0, c.EndTransaction(t.Context(), kgo.TryAbort))
		eventually.True(t, "the marker", func() bool { return brokertest.Scrape(t, b)["max_last_stable_offset_lag"] == 0 })
		checkLag(t, b, "g", 3, 0)
		brokertest.CheckSamples(t, b, brokertest.Samples{"partitions_with_late_transactions": 0})
		must.Value(0, c.BeginTransaction())
		brokertest.ProduceAged(t, c, 2)
		checkLag(t, b, "g", 4, 2)
	})
}

func TestRebalanceMetrics(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		b := brokertest.StartWatched(t, t.TempDir(), nil)
		c := brokertest.Client(t, b, kgo.ConsumerGroup("old"), kgo.ConsumeTopics("a"))
		brokertest.ProduceValues(t, c, "a", 0, 1)
		must.Value(0, c.PollFetches(t.Context()).Err())
		join := &kmsg.ConsumerGroupHeartbeatRequest{Group: "new", MemberID: "m", RebalanceTimeoutMillis: 600000,
			SubscribedTopicNames: []string{"a"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
		must.Value(join.RequestWith(t.Context(), c))
		none := []kmsg.TaskIDs{}
		app := &kmsg.StreamsGroupHeartbeatRequest{Group: "app", MemberID: "m", ActiveTasks: none, StandbyTasks: none,
			WarmupTasks: none, Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
				Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SourceTopics: []string{"absent"}}}}}
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(app.Key(), 0)
		node := brokertest.Client(t, b, kgo.MaxVersions(versions)).SeedBrokers()[0]
		for must.Value(app.RequestWith(t.Context(), node)).ErrorCode == kerr.CoordinatorLoadInProgress.Code {
			time.Sleep(time.Millisecond)
		}
		brokertest.CheckSamples(t, b, brokertest.Samples{`group_members{group="app"}`: 1,
			`group_rebalances_total{protocol="streams"}`:  1,
			`groups{protocol="streams",state="NotReady"}`: 1})
		brokertest.CheckSamples(t, b, brokertest.Samples{`group_members{group="old"}`: 1, `group_members{group="new"}`: 1,
			`group_rebalances_total{protocol="classic"}`: brokertest.Positive, `group_rebalances_total{protocol="consumer"}`: 1,
			`groups{protocol="consumer",state="Stable"}`: 1})
	})
}
