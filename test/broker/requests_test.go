package broker_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
)

// sum is the sum of a histogram of an API, in seconds.
func sum(t *testing.T, b *broker.Broker, histogram, api string) float64 {
	t.Helper()
	series := fmt.Sprintf("%s_sum{api=%q}", histogram, api)
	seconds, ok := brokertest.MetricsPage(t, b).Samples[series]
	if !ok {
		t.Fatalf("no %s", series)
	}
	return seconds
}

// The time for which a fetch waits for data counts in one histogram, not in the other.
func TestWaitingIsNoWork(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		b := brokertest.Start(t, t.TempDir(), nil)
		brokertest.CreateTopic(t, b, "a")
		r := kmsg.NewPtrFetchRequest()
		r.ReplicaID, r.MaxWaitMillis, r.MinBytes, r.MaxBytes, r.SessionEpoch = -1, 1000, 1, 1<<20, -1
		p := kmsg.NewFetchRequestTopicPartition()
		p.PartitionMaxBytes, p.CurrentLeaderEpoch = 1<<20, -1
		r.Topics = []kmsg.FetchRequestTopic{{Topic: "a", TopicID: brokertest.LedgerClient(t, b).Metadata(t, "a")["a"].TopicID,
			Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		if _, err := r.RequestWith(t.Context(), brokertest.Client(t, b)); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, "the fetch is counted", func() bool { return sum(t, b, "tidemark_request_seconds", "Fetch") > 0 })
		whole, work := sum(t, b, "tidemark_request_seconds", "Fetch"), sum(t, b, "tidemark_request_work_seconds", "Fetch")
		if whole < 1 || whole-work < 1 || work < 0 {
			t.Errorf("a fetch that waited for 1 s: %v s in all, %v s of work", whole, work)
		}
	})
}

// With a codec for __consumer_offsets, a commit that is too large for a batch uncompressed is taken, and is there after
// a restart.
func TestOffsetsAreCompressed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for codec := 0; codec <= 4; codec++ {
		b := brokertest.Start(t, dir, map[string]string{"offsets.topic.compression.codec": fmt.Sprint(codec),
			"offset.metadata.max.bytes": "32000", "offsets.topic.num.partitions": "1"})
		admin := kadm.NewClient(brokertest.Client(t, b))
		if codec == 0 {
			if _, err := admin.CreateTopic(t.Context(), 40, 1, nil, "a"); err != nil {
				t.Fatal(err)
			}
		}
		var offsets kadm.Offsets
		for p := range int32(40) {
			offsets.Add(kadm.Offset{Topic: "a", Partition: p, At: 7, Metadata: strings.Repeat("x", 32_000)})
		}
		group := fmt.Sprint("g", codec)
		committed, err := admin.CommitOffsets(t.Context(), group, offsets)
		if err != nil {
			t.Fatal(err)
		}
		if err := committed.Error(); (err == nil) != (codec > 0) {
			t.Errorf("codec %d: %v", codec, err)
		}
		brokertest.Stop(t, b)
	}
	b := brokertest.Start(t, dir, map[string]string{"offsets.topic.num.partitions": "1"})
	for codec := 1; codec <= 4; codec++ {
		fetched, err := kadm.NewClient(brokertest.Client(t, b)).FetchOffsets(t.Context(), fmt.Sprint("g", codec))
		if o, ok := fetched.Lookup("a", 39); err != nil || !ok || o.At != 7 {
			t.Errorf("codec %d after a restart: %+v, %v", codec, o, err)
		}
	}
}

func TestSlowLookupThreshold(t *testing.T) {
	t.Parallel()
	for ms, want := range map[string]int{"0": 1, "-1": 0, "3600000": 0} {
		var log strings.Builder
		b, err := brokertest.TryStart(t, broker.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)),
			Properties: map[string]string{"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0",
				"tidemark.admin.listener": "", "tidemark.lookup.slow.ms": ms}})
		if err != nil {
			t.Fatal(err)
		}
		brokertest.CreateTopic(t, b, "a")
		_, err = kadm.NewClient(brokertest.Client(t, b)).ListOffsetsAfterMilli(t.Context(), 1, "a")
		brokertest.Stop(t, b)
		if got := strings.Count(log.String(), "slow timestamp lookup"); got != want || err != nil {
			t.Errorf("tidemark.lookup.slow.ms=%s: %d lookups logged, want %d (error: %v)", ms, got, want, err)
		}
	}
}
