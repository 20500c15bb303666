//go:build synctests && !race

package cost

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/ledger"
)

// Each garbage collection marks the state of all partitions, so garbage is a large part of the cost of these requests.
// The limits include the client, which encodes the request and decodes the response.
func TestWideRequestsAllocateLittleForEachPartition(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		c := start(t, 1)
		c.size = many
		c.fillTopics()
		produce, commit := c.produce(ledger.Batch{ProducerID: -1}), c.commit("g", "", -1)
		records := produce.Topics[0].Partitions[0].Records
		produce.Topics[0].Partitions, commit.Topics[0].Partitions = nil, nil
		lookups := kmsg.ListOffsetsRequestTopic{Topic: wide}
		fetches := kmsg.FetchRequestTopic{TopicID: c.topicIDs[wide]}
		offsets := c.fetchOffset("g", nil, -1)
		offsets.Groups[0].Topics[0].Partitions = nil
		for p := range int32(many) {
			produce.Topics[0].Partitions = append(produce.Topics[0].Partitions,
				kmsg.ProduceRequestTopicPartition{Partition: p, Records: records})
			commit.Topics[0].Partitions = append(commit.Topics[0].Partitions,
				kmsg.OffsetCommitRequestTopicPartition{Partition: p})
			lookups.Partitions = append(lookups.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p})
			atEnd := kmsg.NewFetchRequestTopicPartition()
			atEnd.Partition, atEnd.FetchOffset = p, 1
			fetches.Partitions = append(fetches.Partitions, atEnd)
			offsets.Groups[0].Topics[0].Partitions = append(offsets.Groups[0].Topics[0].Partitions, p)
		}
		c.do(produce)
		c.do(commit)
		fetch := kmsg.NewPtrFetchRequest()
		fetch.ReplicaID, fetch.Topics = -1, []kmsg.FetchRequestTopic{fetches}
		for request, limit := range map[kmsg.Request]uint64{
			&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{lookups}}: 400,
			fetch:   680,
			offsets: 240,
			&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: many,
				Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: wide}}}: 450,
		} {
			s := step{key: kmsg.Key(request.Key()), next: func(*cluster, int) kmsg.Request { return request }}
			if bytes := c.measure(s) / many; bytes > limit {
				t.Errorf("%s: %d bytes for each partition, want at most %d", s.key.Name(), bytes, limit)
			}
		}
	})
}
