//go:build linux && oracle

package bench

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
)

const (
	wideTopicsPerUnit = 5
	widePartitions    = 10 // of a topic
	wideBatches       = 20 // of a partition
	wideBatchRecords  = 10
	wideRecords       = wideBatches * wideBatchRecords
	wideTimeoutMs     = 2 * 60 * 60 * 1000
	// wideGroup has committed an offset in every partition.
	wideGroup = "everything"
)

// wideCluster is the state of one broker in [BenchmarkWideRequests]. It grows in units of five topics, three open
// transactions and three groups: an empty one, and one of each protocol with a member. Each of these groups has the
// committed offset 1 in the partitions of one topic. A partition has records of 100 bytes from one idempotent producer.
type wideCluster struct {
	*session
	addr      string
	firstTime int64 // of offset 0 in every partition; the records are a millisecond apart

	topics                                     []wideTopic
	emptyGroups, classicGroups, consumerGroups []string
	transactions                               []string
}

type wideTopic struct {
	name string
	id   [16]byte
}

func (c *wideCluster) partitions() int { return len(c.topics) * widePartitions }

// retry repeats a step until the broker has loaded what the step needs.
func (c *wideCluster) retry(step func(*wire) error) { c.check(insist(c.ctx, c.addr, step)) }

func (c *wideCluster) growTo(units int) {
	awaitCoordinator(c.b, c.addr, wideGroup)
	until(c.b, c.addr, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: 1, CoordinatorKey: "any"},
		func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
	first := len(c.topics)
	c.addTopics(units * wideTopicsPerUnit)
	producer := c.initProducer(nil)
	for i, t := range c.topics[first:] {
		c.fill(t.name, producer.ProducerID)
		c.commit(wideGroup, t.name)
		switch i % wideTopicsPerUnit {
		case 0:
			c.emptyGroups = append(c.emptyGroups, c.commit("empty-"+t.name, t.name))
		case 1:
			member := groupMember{link: dial(c.b, c.addr), group: c.commit("classic-"+t.name, t.name),
				sessionMs: wideTimeoutMs}
			c.check(member.rejoin())
			c.classicGroups = append(c.classicGroups, member.group)
		case 2:
			c.consumerGroups = append(c.consumerGroups, c.joinConsumerGroup(c.commit("consumer-"+t.name, t.name), t))
		}
		if i%wideTopicsPerUnit < 3 {
			c.transactions = append(c.transactions, c.beginTransaction("txn-"+t.name, t.name))
		}
	}
}

// addTopics creates topics until there are n.
func (c *wideCluster) addTopics(n int) {
	for w := dial(c.b, c.addr); len(c.topics) < n; {
		request := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000}
		for i := range wideTopicsPerUnit {
			request.Topics = append(request.Topics, kmsg.CreateTopicsRequestTopic{
				Topic: fmt.Sprintf("orders-%04d", len(c.topics)+i), NumPartitions: widePartitions, ReplicationFactor: 1})
		}
		response, err := ask[*kmsg.CreateTopicsResponse](w, request)
		c.check(err)
		for _, t := range response.Topics {
			c.check(kerr.ErrorForCode(t.ErrorCode))
			c.topics = append(c.topics, wideTopic{t.Topic, t.TopicID})
		}
	}
}

func (c *wideCluster) initProducer(transactionalID *string) (response *kmsg.InitProducerIDResponse) {
	c.retry(func(w *wire) (err error) {
		response, err = ask[*kmsg.InitProducerIDResponse](w, &kmsg.InitProducerIDRequest{
			TransactionalID: transactionalID, TransactionTimeoutMillis: wideTimeoutMs})
		return cmp.Or(err, kerr.ErrorForCode(response.ErrorCode))
	})
	return response
}

// fill writes all partitions of a topic. The producer is idempotent, so a retry adds no record twice.
func (c *wideCluster) fill(topic string, producerID int64) {
	const producerIDAt, epochAt, sequenceAt = 43, 51, 53 // in the header of a batch
	set, err := batch(wideBatchRecords, 100, c.firstTime, record.None)
	c.check(err)
	binary.BigEndian.PutUint64(set[producerIDAt:], uint64(producerID))
	binary.BigEndian.PutUint16(set[epochAt:], 0)
	request := produceRequest(topic, 0, set)
	for p := int32(1); p < widePartitions; p++ {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: p, Records: set})
	}
	offset := 0
	c.retry(func(w *wire) error {
		for ; offset < wideRecords; offset += wideBatchRecords {
			binary.BigEndian.PutUint32(set[sequenceAt:], uint32(offset))
			moveTo(set, wideBatchRecords, c.firstTime+int64(offset))
			response, err := ask[*kmsg.ProduceResponse](w, request)
			if err != nil {
				return err
			}
			for _, p := range response.Topics[0].Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// commit commits the offset 1 for all partitions of a topic, and returns the group.
func (c *wideCluster) commit(group, topic string) string {
	c.retry(func(w *wire) error { return commit(w, commitOffsets(group, topic, widePartitions, 1)) })
	return group
}

// joinConsumerGroup adds a member that owns all partitions of a topic, and returns the group.
func (c *wideCluster) joinConsumerGroup(group string, t wideTopic) string {
	request := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: group, MemberID: "member-of-" + group,
		RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{t.name},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	w := dial(c.b, c.addr)
	for acknowledged := false; !acknowledged; {
		acknowledged = len(request.Topics) > 0
		response, err := ask[*kmsg.ConsumerGroupHeartbeatResponse](w, request)
		c.check(cmp.Or(c.ctx.Err(), err, kerr.ErrorForCode(response.ErrorCode)))
		request.MemberEpoch = response.MemberEpoch
		if a := response.Assignment; a != nil && len(a.Topics) > 0 {
			request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: t.id, Partitions: a.Topics[0].Partitions}}
		}
	}
	return group
}

// beginTransaction adds all partitions of a topic to a new transaction, and returns its id.
func (c *wideCluster) beginTransaction(id, topic string) string {
	producer := c.initProducer(&id)
	until(c.b, c.addr, &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: id, ProducerID: producer.ProducerID,
		ProducerEpoch: producer.ProducerEpoch,
		Topics:        []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: widePartitionIDs}}},
		func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return id
}

var widePartitionIDs = eachPartition(func(p int32) int32 { return p })

// eachPartition returns an entry for each partition of a topic.
func eachPartition[T any](entry func(partition int32) T) (entries []T) {
	for p := range int32(widePartitions) {
		entries = append(entries, entry(p))
	}
	return entries
}

// eachTopic returns an entry for each topic.
func eachTopic[T any](c *wideCluster, entry func(wideTopic) T) (entries []T) {
	for _, t := range c.topics {
		entries = append(entries, entry(t))
	}
	return entries
}
