package broker_test

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/memlimit"
	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/internal/observe/survey"
	"tidemark/record"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/rawclient"
	"tidemark/vfs"
)

// limitedNode is a broker with a memory limit of 100 MiB, and the heap that it measures.
type limitedNode struct {
	*broker.Broker
	t          *testing.T
	conn       *rawclient.Conn
	live, soft atomic.Int64
}

func (n *limitedNode) Usage() memlimit.Usage {
	return memlimit.Usage{Live: n.live.Load(), Used: n.live.Load()}
}
func (n *limitedNode) Collect()                 {}
func (*limitedNode) ScaleMinimum(int64)         {}
func (n *limitedNode) SetSoftLimit(bytes int64) { n.soft.Store(bytes) }
func (*limitedNode) ExplicitLimit() int64       { return 0 }

// withLimitedNode runs a test on a broker that has the topics a and b, and the group "old" with an offset in a.
func withLimitedNode(t *testing.T, test func(*testing.T, *limitedNode)) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		n := &limitedNode{t: t}
		n.Broker = must.Value(brokertest.TryStart(t, broker.Options{FS: vfs.NewMem(), Heap: n, Properties: map[string]string{
			"log.dirs": "/data", "listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: "127.0.0.1:0",
			"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
			"message.max.bytes": "10000000", config.MemoryLimitKey: "104857600"}}))
		t.Cleanup(func() { brokertest.Stop(t, n.Broker) })
		n.conn = rawclient.New(dial(t, n.Broker))
		n.expect("topic a", n.create("a", 1), nil)
		n.expect("topic b", n.create("b", 1), nil)
		for kind := range int8(2) {
			n.conn.Do(t, &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "old", CoordinatorType: kind})
		}
		n.fill(0)
		n.expect("first commit", n.commit("old", "a", ""), nil)
		test(t, n)
	})
}

func (n *limitedNode) fill(percent int64) {
	n.live.Store(percent << 20)
	time.Sleep(time.Second)
}

func (n *limitedNode) expect(what string, code int16, want *kerr.Error) {
	n.t.Helper()
	if got := kerr.TypedErrorForCode(code); got != want {
		n.t.Errorf("%s at %d %%: got %v, want %v", what, n.live.Load()>>20, got, want)
	}
}

func (n *limitedNode) create(topic string, partitions int32) int16 {
	r := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 60_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: partitions, ReplicationFactor: 1}}}
	return n.conn.Do(n.t, r).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode
}

func (n *limitedNode) commit(group, topic, metadata string) int16 {
	r := &kmsg.OffsetCommitRequest{Version: 5, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Metadata: &metadata}}}}}
	return n.conn.Do(n.t, r).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

func (n *limitedNode) join(group string) int16 {
	r := &kmsg.JoinGroupRequest{Version: 5, Group: group, SessionTimeoutMillis: 10_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}
	return n.conn.Do(n.t, r).(*kmsg.JoinGroupResponse).ErrorCode
}

func (n *limitedNode) initProducer(id *string) int16 {
	r := &kmsg.InitProducerIDRequest{TransactionalID: id, TransactionTimeoutMillis: 1000}
	return n.conn.Do(n.t, r).(*kmsg.InitProducerIDResponse).ErrorCode
}

func (n *limitedNode) produceRequest(batch []byte) kmsg.Request {
	return &kmsg.ProduceRequest{Version: 8, Acks: 1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "a", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
}

func (n *limitedNode) produce(batch []byte) int16 {
	return n.conn.Do(n.t, n.produceRequest(batch)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
}

func (n *limitedNode) batch(producer int64, sequence int32, size int) record.Batch {
	o := record.DefaultBuilderOptions()
	o.ProducerID, o.ProducerEpoch, o.BaseSequence = producer, 0, sequence
	b := record.NewBuilder(o)
	if err := b.Append(time.Now().UnixMilli(), nil, make([]byte, size), nil); err != nil {
		n.t.Fatal(err)
	}
	return b.Bytes()
}

func TestMemoryLimitRejectsNewState(t *testing.T) {
	withLimitedNode(t, func(t *testing.T, n *limitedNode) {
		retry := kerr.CoordinatorLoadInProgress
		n.expect("transactional id", n.initProducer(new("old")), nil)
		n.fill(59)
		n.expect("large topic", n.create("large", 500), kerr.PolicyViolation)

		n.fill(61)
		n.expect("commit of a new group", n.commit("new", "a", ""), retry)
		n.expect("new classic group", n.join("new"), retry)
		consumer := n.conn.Do(t, &kmsg.ConsumerGroupHeartbeatRequest{Group: "new", RebalanceTimeoutMillis: 1000,
			SubscribedTopicNames: []string{"a"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}})
		n.expect("new consumer group", consumer.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode, retry)
		share := n.conn.Do(t, &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "new", MemberID: "m",
			SubscribedTopicNames: []string{"a"}})
		n.expect("new share group", share.(*kmsg.ShareGroupHeartbeatResponse).ErrorCode, retry)
		n.expect("new transactional id", n.initProducer(new("new")), retry)
		n.expect("new producer id", n.initProducer(nil), retry)
		n.expect("new topic", n.create("new", 1), kerr.PolicyViolation)
		n.expect("existing topic", n.create("a", 1), kerr.TopicAlreadyExists)
		n.expect("new member", n.join("old"), kerr.MemberIDRequired)
		n.expect("first batch", n.produce(n.batch(7, 0, 1)), nil)

		n.fill(66)
		n.expect("new member", n.join("old"), kerr.MemberIDRequired)
		n.expect("new offset", n.commit("old", "b", ""), retry)
		n.expect("longer metadata", n.commit("old", "a", strings.Repeat("x", 1000)), retry)
		n.expect("first batch", n.produce(n.batch(8, 0, 1)), nil)

		n.fill(71)
		n.expect("new member", n.join("old"), retry)

		n.fill(90)
		n.expect("known offset", n.commit("old", "a", ""), nil)
		n.expect("known producer", n.produce(n.batch(7, 1, 1)), nil)
		n.expect("known transactional id", n.initProducer(new("old")), nil)
		brokertest.CheckSamples(t, n.Broker, brokertest.Samples{"memory_limit_bytes": 100 << 20,
			"memory_rejections_total": brokertest.Positive})
		if _, body := brokertest.Get(t, n.Broker, "/ready"); !strings.HasPrefix(body,
			"ready\nthe node is near its memory limit") {
			t.Errorf("/ready: %s", body)
		}

		n.fill(50)
		n.expect("commit of a new group", n.commit("new", "a", ""), nil)
		if got := n.soft.Load(); got != 85<<20 {
			t.Errorf("soft limit: %d", got)
		}
	})
}

func TestMemoryLimitRejectsLargeRequestsAndConnections(t *testing.T) {
	withLimitedNode(t, func(t *testing.T, n *limitedNode) {
		var compressed kmsg.RecordBatch
		if err := compressed.ReadFrom(n.batch(7, 0, 13<<20)); err != nil {
			t.Fatal(err)
		}
		compressed.Attributes, compressed.Records = int16(record.Snappy), snappy.Encode(nil, compressed.Records)
		compressed.Length = int32(record.HeaderSize - 12 + len(compressed.Records))
		batch := compressed.AppendTo(nil)
		binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
		n.expect("one snappy block of 13 MiB", n.produce(batch), kerr.MessageTooLarge)

		n.fill(81)
		n.expect("request that fits", n.produce(n.batch(-1, -1, 3<<20)), nil)
		if _, err := n.conn.RoundTrip(n.produceRequest(n.batch(-1, -1, 5<<20))); err == nil {
			t.Error("a request that does not fit was accepted")
		}
		time.Sleep(time.Second)
		for i := range 101 {
			if _, err := rawclient.New(dial(t, n.Broker)).RoundTrip(&kmsg.ApiVersionsRequest{}); (err == nil) != (i < 100) {
				t.Fatalf("connection %d: %v", i+1, err)
			}
		}
	})
}

func TestMemoryLimitSplitsDownConversion(t *testing.T) {
	withLimitedNode(t, func(t *testing.T, n *limitedNode) {
		sizes := []int{3 << 20, 5 << 20, 2 << 20} // the second batch alone exceeds the limit for a response
		for _, size := range sizes {
			n.expect("produce", n.produce(n.batch(-1, -1, size)), nil)
		}
		for offset, size := range sizes {
			r := &kmsg.FetchRequest{ReplicaID: -1, Topics: []kmsg.FetchRequestTopic{{Topic: "a",
				Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: int64(offset), PartitionMaxBytes: 50 << 20}}}}}
			got := len(n.conn.Do(t, r).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
			if got < size || got > size+100 {
				t.Errorf("offset %d: got %d bytes, want one message of %d", offset, got, size)
			}
		}
	})
}

func TestMemoryLimitStarvesNoPartitionOfAnOldConsumer(t *testing.T) {
	withLimitedNode(t, func(t *testing.T, n *limitedNode) {
		const size = 3 << 20 // two such batches exceed the limit for a response
		fetch := &kmsg.FetchRequest{ReplicaID: -1}
		for _, topic := range []string{"a", "b"} {
			produce := n.produceRequest(n.batch(-1, -1, size)).(*kmsg.ProduceRequest)
			produce.Topics[0].Topic = topic
			n.conn.Do(t, produce)
			fetch.Topics = append(fetch.Topics, kmsg.FetchRequestTopic{Topic: topic,
				Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 4 << 20}}})
		}
		response := n.conn.Do(t, fetch).(*kmsg.FetchResponse)
		for i := range fetch.Topics {
			if got := len(response.Topics[i].Partitions[0].RecordBatches); got < size {
				t.Errorf("topic %s: got %d bytes, want a message of %d", response.Topics[i].Topic, got, size)
			}
		}
	})
}

func TestMemoryLimitMakesSurveysPartial(t *testing.T) {
	withLimitedNode(t, func(t *testing.T, n *limitedNode) {
		n.expect("commit", n.commit("other", "a", ""), nil)
		surveyor := n.AdminPort().Surveyor()
		if c := surveyor.Take(t.Context()); len(c.Groups) != 2 || c.GroupsErr() != nil || c.Groups[0].Lags[0].Partial {
			t.Errorf("with memory: %+v, %v", c.Groups, c.GroupsErr())
		}
		if c := surveyor.TakeFor(t.Context(), survey.Scope{Topic: "absent"}); !c.Groups[0].Lags[0].Partial {
			t.Errorf("outside the scope: %+v", c.Groups)
		}
		n.expect("produce", n.produce(n.batch(-1, -1, 1)), nil)
		n.live.Store(85<<20 - 200) // leaves room for the lag of one offset at a time
		time.Sleep(time.Second)
		brokertest.CheckSamples(t, n.Broker, brokertest.Samples{"lag_records": 2, "lag_unmeasured_offsets": 0})
		n.fill(85)
		if c := surveyor.Take(t.Context()); len(c.Groups) != 0 || c.GroupsErr() == nil || len(c.Partitions) == 0 {
			t.Errorf("without memory: %+v, %v", c.Groups, c.GroupsErr())
		}
		if c := surveyor.TakeFor(t.Context(), survey.Scope{Group: "old"}); len(c.Groups) != 1 ||
			!c.Groups[0].Lags[0].Partial {
			t.Errorf("one group without memory: %+v", c.Groups)
		}
	})
}

func TestEmbeddedBrokerEnforcesNoMemoryLimit(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, t.TempDir(), map[string]string{config.MemoryLimitKey: "104857600"})
	brokertest.CheckSamples(t, b, brokertest.Samples{"memory_limit_bytes": 0})
	if got := b.Config().MemoryBytes; got != 25<<20 {
		t.Errorf("budget: %d", got)
	}
}
