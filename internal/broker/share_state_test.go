package broker_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

// firstShared returns the first offset of the topic "a" that the group "queue" gets, and acknowledges it.
func firstShared(t *testing.T, b *broker.Broker) int64 {
	t.Helper()
	c := brokertest.Client(t, b, kgo.ShareGroup("queue"), kgo.ConsumeTopics("a"), kgo.FetchMaxWait(10*time.Millisecond))
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	fetches := c.PollFetches(ctx)
	if fetches.Err() != nil || fetches.Empty() {
		t.Fatalf("no records: %v", fetches.Err())
	}
	c.MarkAcks(kgo.AckAccept)
	if err := c.FlushAcks(ctx); err != nil {
		t.Fatal(err)
	}
	return fetches.Records()[0].Offset
}

func TestReadOnlyShareState(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, dir, map[string]string{"offsets.topic.num.partitions": "1",
		"share.coordinator.state.topic.num.partitions": "2"})
	c := brokertest.Client(t, b, kgo.AllowAutoTopicCreation())
	brokertest.ProduceValues(t, c, "a", 0, 5)
	earliest := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "queue",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset",
			Value: new("earliest")}}}}}
	must.Value(earliest.RequestWith(t.Context(), c))
	brokertest.AlterShareStart(t, c, 2, 0)
	scrapeWithin(b, time.Minute).Check(t, brokertest.Samples{"share_state_partitions": 1, "share_state_writes_total": 1})
	key := sharestate.Key{Group: "queue", TopicID: b.Quorum().Image().Topic("a").ID}
	own := coordinator.PartitionFor(key.String(), 2)
	fenced := make(chan error) // by a leader whose epoch is on no record of the log
	b.Coordinators().ShareStore.Read(key, 7, func(_ sharestate.State, err error) { fenced <- err })
	if err := <-fenced; err != nil {
		t.Fatal(err)
	}
	brokertest.Stop(t, b)

	for _, c := range []struct {
		name    string
		missing int32
		want    int64
	}{{"complete", -1, 2}, {"without the partition", own, 0}, {"without the topic", 1 - own, 0}} {
		t.Run(c.name, func(t *testing.T) {
			if err := os.RemoveAll(filepath.Join(dir, fmt.Sprint(kafka.ShareStateTopic, "-", c.missing))); err != nil {
				t.Fatal(err)
			}
			if got := firstShared(t, brokertest.StartReadOnly(t, dir)); got != c.want {
				t.Errorf("the group begins at %d, want %d", got, c.want)
			}
		})
	}
}
