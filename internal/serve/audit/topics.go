package audit

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

func (a *Auditor) createdTopics(request *kmsg.CreateTopicsRequest, response *kmsg.CreateTopicsResponse) {
	if request.ValidateOnly {
		return
	}
	asked := map[string]kmsg.CreateTopicsRequestTopic{}
	for _, topic := range request.Topics {
		asked[topic.Topic] = topic
	}
	for _, out := range response.Topics {
		topic := asked[out.Topic]
		if out.NumPartitions > 0 {
			topic.NumPartitions, topic.ReplicationFactor = out.NumPartitions, out.ReplicationFactor
		}
		a.CreatedTopic(out.ErrorCode, topic)
	}
}

// CreatedTopic logs a new topic, with more attributes if any are given.
func (a *Auditor) CreatedTopic(code int16, topic kmsg.CreateTopicsRequestTopic, more ...any) {
	if code == kerr.TopicAlreadyExists.Code && a.Before.Topic(topic.Topic) != nil {
		return // the topic predates the request, so a retry did not cause this error
	}
	if created := a.Image().Topic(topic.Topic); created != nil && created.Partition(0) != nil {
		topic.NumPartitions = int32(created.NumPartitions())
		topic.ReplicationFactor = int16(len(created.Partition(0).Replicas))
	}
	attrs := []any{"topic", topic.Topic}
	if topic.NumPartitions > 0 && topic.ReplicationFactor > 0 { // a Java controller's response can be ahead of the image
		attrs = append(attrs, "partitions", topic.NumPartitions, "replicas", topic.ReplicationFactor)
	}
	ops := make([]controller.ConfigOp, len(topic.Configs))
	for i, entry := range topic.Configs {
		ops[i] = controller.ConfigOp{Key: entry.Name, Op: controller.OpSet, Value: entry.Value}
	}
	a.add(code, "topic created", append(append(attrs, more...), ConfigAttrs(metadata.ResourceTopic, ops)...)...)
}

func (a *Auditor) deletedTopics(response *kmsg.DeleteTopicsResponse) {
	for _, out := range response.Topics {
		name, id := *cmp.Or(out.Topic, new("")), kafka.UUID(out.TopicID)
		known := cmp.Or(a.Before.TopicByID(id), a.Before.Topic(name))
		if known != nil {
			name, id = cmp.Or(name, known.Name), cmp.Or(id, known.ID)
		} else if out.ErrorCode == kerr.UnknownTopicOrPartition.Code || out.ErrorCode == kerr.UnknownTopicID.Code {
			continue // the topic was already missing, so a retry did not cause this error
		}
		a.add(out.ErrorCode, "topic deleted", "topic", name, "topic_id", id.String(), "rescue_until", a.keptUntil())
	}
}

// keptUntil returns when brokers will remove the files of a topic deleted now, assuming they have this broker's config.
func (a *Auditor) keptUntil() any {
	if a.OnController {
		return "the end of each broker's tidemark.deleted.topics.keep.ms"
	}
	return a.Began.Add(a.Node().Broker().KeepDeletedTopics).Truncate(time.Second)
}

func (a *Auditor) addedPartitions(request *kmsg.CreatePartitionsRequest, response *kmsg.CreatePartitionsResponse) {
	if request.ValidateOnly {
		return
	}
	counts := map[string]int32{}
	for _, topic := range request.Topics {
		counts[topic.Topic] = topic.Count
	}
	for _, out := range response.Topics {
		a.add(out.ErrorCode, "partitions added", "topic", out.Topic, "partitions", counts[out.Topic])
	}
}

// reassignments pairs request and response by position, because a request may list a partition twice.
func (a *Auditor) reassignments(request *kmsg.AlterPartitionAssignmentsRequest,
	response *kmsg.AlterPartitionAssignmentsResponse) {
	for i, topic := range request.Topics[:min(len(request.Topics), len(response.Topics))] {
		outcomes := response.Topics[i].Partitions
		for j, p := range topic.Partitions[:min(len(topic.Partitions), len(outcomes))] {
			outcome := cmp.Or(response.ErrorCode, outcomes[j].ErrorCode)
			if p.Replicas == nil {
				a.add(outcome, "reassignment cancelled", "topic", topic.Topic, "partition", p.Partition)
			} else {
				a.add(outcome, "reassignment started", "topic", topic.Topic, "partition", p.Partition,
					"replicas", p.Replicas[:min(len(p.Replicas), maxListed)])
			}
		}
	}
}

// uncleanElection is the type of election that can lose records.
const uncleanElection = 1

func (a *Auditor) elections(request *kmsg.ElectLeadersRequest, response *kmsg.ElectLeadersResponse) {
	const change = "unclean election held"
	if request.ElectionType != uncleanElection {
		return
	}
	if request.Topics == nil && a.OutcomeUnknown { // the response omits the partitions that have a leader
		a.addUnknown(change)
	}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			a.add(cmp.Or(response.ErrorCode, p.ErrorCode), change, "topic", topic.Topic, "partition", p.Partition)
		}
	}
}
