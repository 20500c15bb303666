package api

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestListOffsetsAnswersEachPartitionOnce(t *testing.T) {
	w := newTestBroker(t)
	for _, topic := range []string{"a", "b"} {
		w.topic(topic, 3, self)
		ask[*kmsg.ProduceResponse](w, produceRequest(t, topic, acksLeader, 0, 1, 2))
	}
	entry := func(topic string, partitions ...int32) kmsg.ListOffsetsRequestTopic {
		out := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for _, p := range partitions {
			out.Partitions = append(out.Partitions, offsetRequest{Partition: p, Timestamp: baseTime})
		}
		return out
	}
	for _, c := range []struct {
		topics []kmsg.ListOffsetsRequestTopic
		want   []string // topic, partition, error code and offset
	}{
		{[]kmsg.ListOffsetsRequestTopic{entry("c"), entry("b", 2), entry("a", 1), entry("b", 0)},
			[]string{"b", "2 0 0", "0 0 0", "a", "1 0 0"}},
		{[]kmsg.ListOffsetsRequestTopic{entry("a", 1, 1, 0), entry("b", 1, 2), entry("b", 0, 2, 2)},
			[]string{"a", "1 42 -1", "0 0 0", "b", "1 0 0", "2 42 -1", "0 0 0"}},
	} {
		var got []string
		request := &kmsg.ListOffsetsRequest{Version: 9, ReplicaID: -1, Topics: c.topics}
		for _, topic := range ask[*kmsg.ListOffsetsResponse](w, request).Topics {
			got = append(got, topic.Topic)
			for _, p := range topic.Partitions {
				got = append(got, fmt.Sprint(p.Partition, p.ErrorCode, p.Offset))
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
