package broker_test

import (
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/kafka"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/scraper"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// troubled is a broker whose second log directory holds only partition a-0, in which the group "g" lags by 2 records.
type troubled struct {
	*broker.Broker
	first, second string
	onWrite       atomic.Pointer[func() error] // to a-0
}

func startTroubled(t *testing.T) *troubled {
	b := &troubled{first: t.TempDir(), second: t.TempDir()}
	fsys := faultfs.Wrap(vfs.OS(), faultfs.Func(func(op faultfs.Op, name string) error {
		if fault := b.onWrite.Load(); fault != nil && op == faultfs.WriteAt && strings.Contains(name, "/a-0/") {
			return (*fault)()
		}
		return nil
	}))
	b.Broker = must.Value(brokertest.TryStart(t, broker.Options{FS: fsys, Properties: map[string]string{
		"log.dirs": b.first + "," + b.second, "listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: "127.0.0.1:0",
		"offsets.topic.num.partitions": "1"}}))
	t.Cleanup(func() { brokertest.Stop(t, b.Broker) })
	b.Dirs().Prefer(kafka.TopicPartition{Topic: "a"}, b.second)
	b.Dirs().Prefer(kafka.TopicPartition{Topic: "__consumer_offsets"}, b.first)
	c := brokertest.Client(t, b.Broker)
	must.Value(kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, "a"))
	brokertest.ProduceValues(t, c, "a", 0, 2)
	brokertest.CommitOffset(t, c, "g", 0)
	return b
}

func checkAbsent(t *testing.T, all brokertest.Samples, prefixes ...string) {
	t.Helper()
	for series, value := range all {
		for _, prefix := range prefixes {
			if strings.HasPrefix(series, prefix) {
				t.Errorf("%s is %v, although it is not known", series, value)
			}
		}
	}
}

func TestScrapeWhileADiskHangsAndDuringTheStop(t *testing.T) {
	t.Parallel()
	b := startTroubled(t)
	var hangs atomic.Bool
	var disk, stopped sync.WaitGroup
	defer stopped.Wait()
	disk.Add(1)
	defer disk.Done()
	b.onWrite.Store(new(func() error { hangs.Store(true); disk.Wait(); return nil }))
	brokertest.Client(t, b.Broker).Produce(t.Context(), &kgo.Record{Topic: "a"}, nil)
	eventually.True(t, "the write", hangs.Load)
	for range 2 {
		all := scrapeWithin(b.Broker, time.Millisecond)
		if all["scrape_blocked"] != 1 || all["ready"] != 1 || all["partitions"] != 2 {
			t.Errorf("blocked %v, ready %v, %v partitions", all["scrape_blocked"], all["ready"], all["partitions"])
		}
	}

	stopped.Go(func() { brokertest.Stop(t, b.Broker) })
	eventually.True(t, "the stop", func() bool { return scrapeWithin(b.Broker, time.Millisecond)["ready"] == 0 })
	checkAbsent(t, scrapeWithin(b.Broker, time.Millisecond), "lag_records", "groups{")
}

func TestOfflinePartitionDoesNotLookCaughtUp(t *testing.T) {
	t.Parallel()
	old := startTroubled(t)
	brokertest.Stop(t, old.Broker)
	must.Value(0, os.RemoveAll(old.second))
	must.Value(0, os.WriteFile(old.second, nil, 0o600))
	b := brokertest.Start(t, old.first+","+old.second, map[string]string{"offsets.topic.num.partitions": "1"})
	eventually.True(t, "the group", func() bool { return scrapeWithin(b, time.Minute)["group_offsets"] == 1 })
	scrapeWithin(b, time.Minute).Check(t, brokertest.Samples{"partitions_offline": 1, "controller_offline_partitions": 1,
		"lag_unmeasured_offsets":                          1,
		`log_directory_offline{dir="` + old.second + `"}`: 1})
	checkAbsent(t, scrapeWithin(b, time.Minute), "group_lag", "group_topic_lag", "lag_records", "max_lag")
}

func TestScrapeOfAReadOnlyBroker(t *testing.T) {
	t.Parallel()
	old := startTroubled(t)
	brokertest.Stop(t, old.Broker)
	b := must.Value(brokertest.TryStart(t, broker.Options{ReadOnly: []string{old.first, old.second},
		Properties: map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: "127.0.0.1:0"}}))
	defer brokertest.Stop(t, b)
	eventually.True(t, "the lag", func() bool { return scrapeWithin(b, time.Minute)["lag_records"] == 2 })
	scrapeWithin(b, time.Minute).Check(t, brokertest.Samples{"partitions": 2, "scrape_blocked": 0})
	checkAbsent(t, scrapeWithin(b, time.Minute), "log_directory_free", "log_directory_capacity")
}

func TestMetricsShowAMoveThatCorruptionHasStopped(t *testing.T) {
	t.Parallel()
	b, tp := startTroubled(t), kafka.TopicPartition{Topic: "a"}
	file := must.Value(os.OpenFile(b.second+"/a-0/00000000000000000000.log", os.O_WRONLY, 0))
	must.Value(file.WriteAt([]byte("xx"), 66))
	must.Value(0, file.Close())
	must.Value(0, b.Dirs().Move(tp, b.first))
	const running, stopped = `partition_moves{state="running"}`, `partition_moves{state="stopped"}`
	eventually.True(t, "the move stops", func() bool { return scrapeWithin(b.Broker, time.Minute)[stopped] == 1 })
	must.Value(0, b.Dirs().Move(tp, b.second))
	scrapeWithin(b.Broker, time.Minute).Check(t, brokertest.Samples{running: 0, stopped: 0})
}

func scrapeText(b *broker.Broker, patience time.Duration) string {
	var text strings.Builder
	b.Metrics().Scrape(&text, patience)
	return text.String()
}

// scrapeWithin needs no admin port.
func scrapeWithin(b *broker.Broker, patience time.Duration) brokertest.Samples {
	return brokertest.SamplesOf(must.Value(scraper.Parse(scrapeText(b, patience))))
}
