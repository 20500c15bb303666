//go:build synctests && !race

package cost

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
)

// A request about a partition names one of the topic wide, which grows with the cluster. A request about a whole topic
// names narrow, which has one partition.
const (
	wide   = "wide"
	narrow = "narrow"
)

// fillTopics assigns all replicas itself, so that requests take the same paths in both clusters: node 0 leads the
// partitions that the steps use, and is the coordinator.
func (c *cluster) fillTopics() {
	request := c.createTopic(wide)
	for i := 1; i < c.size; i++ {
		first := i % len(c.nodes)
		request.Topics[0].ReplicaAssignment = append(request.Topics[0].ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i),
				Replicas: slices.Concat(c.nodeIDs()[first:], c.nodeIDs()[:first])})
	}
	for _, name := range []string{narrow, kafka.OffsetsTopic, kafka.TransactionsTopic, kafka.ShareStateTopic} {
		request.Topics = append(request.Topics, c.createTopic(name).Topics...)
	}
	for i := range c.size {
		request.Topics = append(request.Topics, c.createTopic(nth("topic", i)).Topics...)
	}
	for _, t := range c.do(request).(*kmsg.CreateTopicsResponse).Topics {
		c.topicIDs[t.Topic] = t.TopicID
	}
	time.Sleep(10 * time.Second) // until the followers are fetching
}

func (c *cluster) createTopic(name string) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{TimeoutMillis: longMs, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name,
		NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: c.nodeIDs()}}}}}
}

func (c *cluster) nodeIDs() []int32 { return []int32{0, 1, 2}[:len(c.nodes)] }

// produce returns a request with one record for partition 0 of wide.
func (c *cluster) produce(b ledger.Batch) *kmsg.ProduceRequest {
	b.Records = []ledger.Record{{Timestamp: time.Now().UnixMilli(), Value: []byte("v")}}
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: longMs, Topics: []kmsg.ProduceRequestTopic{{
		TopicID: c.topicIDs[wide], Partitions: []kmsg.ProduceRequestTopicPartition{{Records: must.Value(b.Encode())}}}}}
}

// appendRecord returns the offset of the new record.
func (c *cluster) appendRecord() int64 {
	return c.do(c.produce(ledger.Batch{ProducerID: -1})).(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset
}

func listOffsets(timestamp int64) func(*cluster, int) kmsg.Request {
	return func(*cluster, int) kmsg.Request {
		return &kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: longMs, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic:      wide,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}}}}
	}
}

var partitionSteps = []step{
	{key: kmsg.Produce, next: func(c *cluster, _ int) kmsg.Request { return c.produce(ledger.Batch{ProducerID: -1}) }},
	{key: kmsg.Produce, name: "of a new producer", next: func(c *cluster, attempt int) kmsg.Request {
		return c.produce(ledger.Batch{ProducerID: int64(1<<40 + attempt)})
	}},
	{key: kmsg.Fetch, next: func(c *cluster, _ int) kmsg.Request {
		partition, request := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
		partition.FetchOffset, partition.PartitionMaxBytes = c.appendRecord(), 1<<20
		request.Topics = []kmsg.FetchRequestTopic{{TopicID: c.topicIDs[wide],
			Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		return request
	}},
	{key: kmsg.ListOffsets, name: "for the end", next: listOffsets(-1)},
	{key: kmsg.ListOffsets, name: "for a time", next: listOffsets(1)},
	{key: kmsg.OffsetForLeaderEpoch, next: func(*cluster, int) kmsg.Request {
		return &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
			Topic: wide, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}}
	}},
	{key: kmsg.DescribeProducers, next: func(*cluster, int) kmsg.Request {
		return &kmsg.DescribeProducersRequest{
			Topics: []kmsg.DescribeProducersRequestTopic{{Topic: wide, Partitions: []int32{0}}}}
	}},
	// The response waits until the followers have stored the new log start offset too.
	{key: kmsg.DeleteRecords, next: func(c *cluster, _ int) kmsg.Request {
		return &kmsg.DeleteRecordsRequest{TimeoutMillis: longMs, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: wide,
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: c.appendRecord()}}}}}
	}},
	{key: kmsg.Metadata, next: func(*cluster, int) kmsg.Request {
		return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(narrow)}},
			IncludeTopicAuthorizedOperations: true}
	}},
	{key: kmsg.DescribeTopicPartitions, next: func(*cluster, int) kmsg.Request {
		return &kmsg.DescribeTopicPartitionsRequest{Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: wide}},
			ResponsePartitionLimit: 1}
	}},
	{key: kmsg.DescribeTopicPartitions, name: "for a page of all topics", next: func(*cluster, int) kmsg.Request {
		return &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1,
			Cursor: &kmsg.DescribeTopicPartitionsRequestCursor{Topic: narrow}}
	}},
	{key: kmsg.DescribeLogDirs, next: func(*cluster, int) kmsg.Request {
		return &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: wide, Partitions: []int32{0}}}}
	}},
}
