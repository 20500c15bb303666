package broker_test

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// checkShareStart asks for partition 0 twice, and for two that do not exist.
func checkShareStart(t *testing.T, c *kgo.Client, start, lag int64) {
	t.Helper()
	request := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: "queue", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "a",
			Partitions: []int32{0, -1, 0, 1}}}}}}
	var group kmsg.DescribeShareGroupOffsetsResponseGroup
	eventually.True(t, "the group's coordinator", func() bool {
		group = must.Value(request.RequestWith(t.Context(), c)).Groups[0]
		return !brokertest.IsLoading(group.ErrorCode)
	})
	if len(group.Topics) == 0 {
		t.Fatalf("no topic in %+v", group)
	}
	got := group.Topics[0].Partitions
	if len(got) != 3 || got[0].StartOffset != start || got[0].Lag != lag || got[1].StartOffset != -1 ||
		got[2].StartOffset != -1 || got[2].ErrorCode != 0 {
		t.Errorf("got %+v, want the start %d and the lag %d in partition 0 only", got, start, lag)
	}
}

func TestShareGroupOffsetsAndMetrics(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		b := brokertest.Start(t, dir, map[string]string{"offsets.topic.num.partitions": "1",
			"share.coordinator.state.topic.num.partitions": "1"})
		c := brokertest.Client(t, b, kgo.AllowAutoTopicCreation())
		brokertest.ProduceValues(t, c, "a", 0, 5)
		for _, p := range brokertest.AlterShareStart(t, c, 2, 0, -1, 0, 1).Topics[0].Partitions {
			if (p.Partition != 0) != (p.ErrorCode == kerr.UnknownTopicOrPartition.Code) {
				t.Errorf("unexpected result %+v", p)
			}
		}
		checkShareStart(t, c, 2, 3)
		join := kmsg.ShareGroupHeartbeatRequest{GroupID: "queue", MemberID: "m", SubscribedTopicNames: []string{"a"}}
		if answer := must.Value(join.RequestWith(t.Context(), c)); len(answer.Assignment.TopicPartitions) != 1 {
			t.Errorf("the member did not get the initialized partition: %+v", answer)
		}
		brokertest.CheckSamples(t, b, brokertest.Samples{`groups{protocol="share",state="Stable"}`: 1,
			`group_members{group="queue"}`:             1,
			`group_rebalances_total{protocol="share"}`: 1})
		if lag, shown := brokertest.Scrape(t, b)[`group_lag_records{group="queue"}`]; shown {
			t.Errorf("a lag of %v was derived from committed offsets, which a share group lacks", lag)
		}
		brokertest.Stop(t, b)

		c = brokertest.Client(t, brokertest.StartReadOnly(t, dir))
		checkShareStart(t, c, 2, 3)
		if code := brokertest.AlterShareStart(t, c, 0, 0).ErrorCode; code != kerr.GroupAuthorizationFailed.Code {
			t.Errorf("a read-only broker answers a change of offsets with %d", code)
		}
	})
}

// TestShareGroupReadsAgain checks that the partition's leader notices each way of resetting a group.
func TestShareGroupReadsAgain(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		b := brokertest.Start(t, t.TempDir(), map[string]string{"offsets.topic.num.partitions": "1",
			"share.coordinator.state.topic.num.partitions": "1", "group.share.assignment.interval.ms": "0"})
		c := brokertest.Client(t, b, kgo.AllowAutoTopicCreation())
		brokertest.ProduceValues(t, c, "a", 0, 5)
		for _, start := range []int64{3, 1, 2} {
			if start == 2 {
				must.Value(0, must.Value(kadm.NewClient(c).DeleteGroups(t.Context(), "queue")).Error())
				checkShareStart(t, c, -1, -1)
			}
			must.Value(0, kerr.ErrorForCode(brokertest.AlterShareStart(t, c, start, 0).ErrorCode))
			consumer := brokertest.Client(t, b, kgo.ShareGroup("queue"), kgo.ConsumeTopics("a"),
				kgo.FetchMaxWait(10*time.Millisecond))
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			var records []*kgo.Record
			for len(records) == 0 && ctx.Err() == nil {
				records = consumer.PollFetches(ctx).Records()
			}
			cancel()
			if len(records) == 0 || records[0].Offset != start {
				t.Fatalf("after a reset to %d, the group got %+v", start, records)
			}
			for _, r := range records {
				r.Ack(kgo.AckAccept)
			}
			consumer.Close()
		}
	})
}
