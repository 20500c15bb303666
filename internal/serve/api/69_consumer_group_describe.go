package api

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
)

// ConsumerGroupDescribe (69).
//
// v1: whether a member speaks the classic protocol.

// The types of members.
const (
	classicMember  = 0
	consumerMember = 1
)

func (a *API) consumerGroupDescribe(c *call, request *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	response := newResponse[*kmsg.ConsumerGroupDescribeResponse](request)
	describe := func(id string, done func(kmsg.ConsumerGroupDescribeResponseGroup)) {
		set := func(d group.ConsumerDescription, err error) {
			done(a.describedConsumers(c, id, d, err, request.IncludeAuthorizedOperations))
		}
		switch {
		case !a.consumerGroupsEnabled():
			set(group.ConsumerDescription{}, kerr.UnsupportedVersion)
		case !a.allowed(c, auth.Describe, auth.Group(id)):
			set(group.ConsumerDescription{}, kerr.GroupAuthorizationFailed)
		default:
			a.Groups.DescribeConsumers(id, set)
		}
	}
	response.Groups = queryEach(a, c, request.Groups, itself, describe)
	return response
}

func (a *API) describedConsumers(c *call, id string, d group.ConsumerDescription, err error, withOperations bool,
) kmsg.ConsumerGroupDescribeResponseGroup {
	out := kmsg.NewConsumerGroupDescribeResponseGroup()
	out.Group = id
	if err == nil && !a.mayDescribe(c, d) {
		err = errHiddenTopics
	}
	if err != nil {
		out.ErrorCode, out.ErrorMessage = a.reportError(c, err), ownText(err)
		return out
	}
	out.State, out.Epoch, out.AssignmentEpoch, out.AssignorName = d.State, d.Epoch, d.AssignmentEpoch, d.Assignor
	if withOperations {
		out.AuthorizedOperations = a.authorizedOperations(c, auth.Group(id))
	}
	out.Members = slices.Grow(out.Members, len(d.Members))
	for _, m := range d.Members {
		member := kmsg.NewConsumerGroupDescribeResponseGroupMember()
		member.MemberID, member.InstanceID, member.RackID, member.MemberEpoch = m.ID, m.InstanceID, m.RackID, m.Epoch
		member.ClientID, member.ClientHost, member.MemberType = m.ClientID, m.ClientHost, consumerMember
		if m.Classic {
			member.MemberType = classicMember
		}
		member.SubscribedTopics, member.SubscribedTopicRegex = m.Topics, m.Regex
		member.Assignment.TopicPartitions = describedPartitions(m.Assigned)
		member.TargetAssignment.TopicPartitions = describedPartitions(m.Target)
		out.Members = append(out.Members, member)
	}
	return out
}

var errHiddenTopics = kafka.Reject(kerr.TopicAuthorizationFailed,
	"The group has described topic(s) that the client is not authorized to describe.")

// mayDescribe reports whether the caller may see every topic in the current and target assignments.
func (a *API) mayDescribe(c *call, d group.ConsumerDescription) bool {
	topics := map[string]bool{}
	for _, m := range d.Members {
		for _, t := range slices.Concat(m.Assigned, m.Target) {
			topics[t.Topic] = true
		}
	}
	return a.maySeeAll(c, slices.Sorted(maps.Keys(topics)))
}

func describedPartitions(all []group.DescribedPartitions) []kmsg.AssignmentTopicPartition {
	var out []kmsg.AssignmentTopicPartition
	for _, t := range all {
		topic := kmsg.NewAssignmentTopicPartition()
		topic.TopicID, topic.Topic, topic.Partitions = t.TopicID, t.Topic, t.Partitions
		out = append(out, topic)
	}
	return out
}
