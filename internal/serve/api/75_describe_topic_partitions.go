package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// DescribeTopicPartitions (75).
//
// v0: topics in pages, with eligible leader replicas (KIP-966).

func (a *API) describeTopicPartitions(c *call, request *kmsg.DescribeTopicPartitionsRequest) kmsg.Response {
	page := partitionPage{api: a, call: c, image: a.Metadata.Image(),
		response:  newResponse[*kmsg.DescribeTopicPartitionsResponse](request),
		allTopics: len(request.Topics) == 0,
		left:      int(max(1, min(request.ResponsePartitionLimit, a.Node().Broker().MaxRequestPartitionSizeLimit)))}
	if cursor := request.Cursor; cursor != nil {
		page.fromTopic, page.fromPartition = cursor.Topic, cursor.Partition
	}
	if err := checkCursor(request); err != nil {
		return a.rejectPage(c, request, err)
	}
	if page.allTopics {
		for topic := range page.image.TopicsFrom(page.fromTopic) {
			if !page.add(topic.Name, topic) {
				break
			}
		}
	}
	for _, name := range page.askedNames(request) {
		if !page.add(name, page.image.Topic(name)) {
			break
		}
	}
	page.response.Topics = append(page.response.Topics, page.forbidden...)
	return page.response
}

// checkCursor rejects a cursor that does not point into a requested topic.
func checkCursor(request *kmsg.DescribeTopicPartitionsRequest) error {
	cursor := request.Cursor
	if cursor == nil {
		return nil
	}
	isCursorTopic := func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic == cursor.Topic }
	if cursor.Partition < 0 || len(request.Topics) > 0 && !slices.ContainsFunc(request.Topics, isCursorTopic) {
		return kerr.InvalidRequest
	}
	return nil
}

func (a *API) rejectPage(c *call, request *kmsg.DescribeTopicPartitionsRequest, err error) kmsg.Response {
	response := newResponse[*kmsg.DescribeTopicPartitionsResponse](request)
	for i := range request.Topics {
		out := kmsg.NewDescribeTopicPartitionsResponseTopic()
		out.Topic, out.ErrorCode, out.AuthorizedOperations = &request.Topics[i].Topic, a.reportError(c, err), notAsked
		response.Topics = append(response.Topics, out)
	}
	return response
}

// partitionPage collects one page of the response.
type partitionPage struct {
	api           *API
	call          *call
	image         *metadata.Image
	response      *kmsg.DescribeTopicPartitionsResponse
	forbidden     []kmsg.DescribeTopicPartitionsResponseTopic // topics that the caller may not describe
	allTopics     bool                                        // the request is for all topics
	left          int                                         // remaining capacity of the page, in partitions
	fromTopic     string
	fromPartition int32
}

// askedNames returns the sorted topics of the request, starting at the cursor.
func (p *partitionPage) askedNames(request *kmsg.DescribeTopicPartitionsRequest) []string {
	names := make([]string, 0, len(request.Topics))
	for _, t := range request.Topics {
		if t.Topic >= p.fromTopic {
			names = append(names, t.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// add describes as much of a topic as fits, and returns false if the page is full. topic is nil if it does not exist,
// and the next page may begin with such a topic.
func (p *partitionPage) add(name string, topic *metadata.Topic) bool {
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic, out.IsInternal, out.AuthorizedOperations = &name, kafka.IsInternalTopic(name), notAsked
	switch {
	case p.allTopics && !p.api.allowedQuietly(p.call, auth.Describe, auth.Topic(name)):
		return true
	case !p.allTopics && !p.api.allowed(p.call, auth.Describe, auth.Topic(name)):
		out.IsInternal, out.ErrorCode = false, kerr.TopicAuthorizationFailed.Code
		p.forbidden = append(p.forbidden, out)
		return true
	}
	if p.left == 0 {
		p.continueAt(name, 0)
		return false
	}
	out.AuthorizedOperations = p.api.authorizedOperations(p.call, auth.Topic(name))
	more := true
	if topic != nil {
		out.TopicID = topic.ID
		more = p.addPartitions(topic, &out)
	} else {
		out.ErrorCode = kerr.UnknownTopicOrPartition.Code
		if config.CheckTopicName(name) != nil {
			out.ErrorCode = p.api.reportError(p.call, kerr.InvalidTopicException)
		}
	}
	p.response.Topics = append(p.response.Topics, out)
	return more
}

func (p *partitionPage) continueAt(topic string, partition int32) {
	next := kmsg.NewDescribeTopicPartitionsResponseNextCursor()
	next.Topic, next.Partition = topic, partition
	p.response.NextCursor = &next
}

// addPartitions adds the partitions of a topic that fit. It returns false if some are left.
func (p *partitionPage) addPartitions(topic *metadata.Topic, out *kmsg.DescribeTopicPartitionsResponseTopic) bool {
	first := int32(0)
	if topic.Name == p.fromTopic {
		first = p.fromPartition
	}
	out.Partitions = slices.Grow(out.Partitions, max(0, min(p.left, topic.NumPartitions()-int(first))))
	for id, partition := range topic.PartitionsFrom(first) {
		if p.left == 0 {
			p.continueAt(topic.Name, id)
			return false
		}
		p.left--
		out.Partitions = append(out.Partitions, p.describe(id, partition))
	}
	return true
}

func (p *partitionPage) describe(id int32, partition *metadata.Partition,
) kmsg.DescribeTopicPartitionsResponseTopicPartition {
	const requestVersion = 12 // a Metadata version that lists offline replicas too
	described := p.api.describePartition(p.call, requestVersion, p.image, id, partition)
	out := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
	out.Partition = id // unlike in Metadata, a partition without a leader has no error code
	out.LeaderID, out.LeaderEpoch = described.Leader, described.LeaderEpoch
	out.Replicas, out.ISR, out.OfflineReplicas = described.Replicas, described.ISR, described.OfflineReplicas
	out.EligibleLeaderReplicas = append([]int32{}, partition.ELR...)
	out.LastKnownELR = append([]int32{}, partition.LastKnownELR...)
	return out
}
