package api

import (
	"cmp"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/format/producerstate"
)

// DescribeProducers (61), served by any replica of a partition.
//
// v0: KIP-664.

func (a *API) describeProducers(c *call, request *kmsg.DescribeProducersRequest) kmsg.Response {
	response := newResponse[*kmsg.DescribeProducersResponse](request)
	seen := protocol.NewSeenPartitions(len(request.Topics))
	response.Topics = make([]kmsg.DescribeProducersResponseTopic, 0, len(request.Topics))
	for _, t := range request.Topics {
		seen.SetTopic(t.Topic, kafka.ZeroUUID)
		out := kmsg.NewDescribeProducersResponseTopic()
		out.Topic, out.Partitions = t.Topic, make([]kmsg.DescribeProducersResponseTopicPartition, len(t.Partitions))
		text, rejected := a.rejectedTopic(c, t.Topic)
		for i, id := range t.Partitions {
			p := &out.Partitions[i]
			p.Partition = id
			if rejected != nil {
				p.ErrorCode, p.ErrorMessage = a.reportError(c, rejected), text
			} else {
				a.describePartitionProducers(c, t.Topic, p)
			}
			if seen.SeenBefore(id) && !c.chargeRepeat(memoryOf(p)) {
				return nil
			}
		}
		response.Topics = append(response.Topics, out)
	}
	return response
}

// rejectedTopic returns the error for a topic that cannot be described, and Kafka's text for it if there is one.
func (a *API) rejectedTopic(c *call, topic string) (text *string, rejected error) {
	var invalid *config.Error
	switch err := config.CheckTopicName(topic); {
	case errors.As(err, &invalid):
		return &invalid.Message, kerr.InvalidTopicException
	case !a.allowed(c, auth.Read, auth.Topic(topic)):
		rejected = kerr.TopicAuthorizationFailed
	case a.Metadata.Image().Topic(topic) == nil:
		rejected = kerr.UnknownTopicOrPartition
	default:
		return nil, nil
	}
	return defaultText(code(rejected)), rejected
}

func (a *API) describePartitionProducers(c *call, topic string, out *kmsg.DescribeProducersResponseTopicPartition) {
	p, err := a.partitionByName(topic, out.Partition)
	if err == nil {
		var producers []producerstate.Entry
		if producers, err = p.Producers(); err == nil {
			out.ActiveProducers = activeProducers(producers)
			return
		}
	}
	out.ErrorCode = a.reportError(c, err)
}

func activeProducers(producers []producerstate.Entry,
) []kmsg.DescribeProducersResponseTopicPartitionActiveProducer {
	slices.SortFunc(producers, func(a, b producerstate.Entry) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	out := make([]kmsg.DescribeProducersResponseTopicPartitionActiveProducer, len(producers))
	for i := range producers {
		e := &producers[i]
		last, _ := e.LastBatch()
		out[i] = kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
			ProducerID: e.ProducerID, ProducerEpoch: int32(e.ProducerEpoch), LastSequence: last.LastSequence,
			LastTimestamp: e.LastTimestamp, CoordinatorEpoch: e.CoordinatorEpoch,
			CurrentTxnStartOffset: e.CurrentTxnFirstOffset}
	}
	return out
}
