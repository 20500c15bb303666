package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
)

// OffsetFetch (9).
//
// v0: originally stored in ZooKeeper, here like any other version. v2: null means all topics, top-level error. v3:
// throttle time. v5: leader epochs. v6: flexible. v7: only offsets that no open transaction can change (KIP-447). v8:
// several groups (KIP-709). v9: consumer groups (KIP-848). v10: topic ids.

const (
	groupErrorInFetch = 2 // the first version with an error code for the group
	groupsInFetch     = 8
)

func (a *API) offsetFetch(c *call, request *kmsg.OffsetFetchRequest) kmsg.Response {
	response := newResponse[*kmsg.OffsetFetchResponse](request)
	groups := request.Groups
	if request.Version < groupsInFetch {
		groups = []kmsg.OffsetFetchRequestGroup{oneGroup(request)}
	}
	if !c.chargeRepeatedOffsets(groups) {
		return nil
	}
	response.Groups = queryEach(a, c, groups, func(g kmsg.OffsetFetchRequestGroup) string { return g.Group },
		func(asked kmsg.OffsetFetchRequestGroup, done func(kmsg.OffsetFetchResponseGroup)) {
			a.fetchGroup(c, asked, request.RequireStable, done)
		})
	if request.Version < groupsInFetch && c.closeErr == nil {
		fillOneGroup(response, response.Groups[0])
	}
	return response
}

// chargeRepeatedOffsets counts duplicate partitions against maxRepeatedBytes, and returns false above that limit. Each
// duplicate is assumed to have offset metadata of the default maximum size.
func (c *call) chargeRepeatedOffsets(groups []kmsg.OffsetFetchRequestGroup) bool {
	const metadataBytes = 4096
	for _, g := range groups {
		seen := protocol.NewSeenPartitions(len(g.Topics))
		for _, t := range g.Topics {
			seen.SetTopic(t.Topic, t.TopicID)
			for _, p := range t.Partitions {
				if seen.SeenBefore(p) && !c.chargeRepeat(metadataBytes) {
					return false
				}
			}
		}
	}
	return true
}

// oneGroup converts an older request to the form of v8.
func oneGroup(request *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group = request.Group
	if request.Topics != nil {
		asked.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, 0, len(request.Topics))
	}
	for _, t := range request.Topics {
		topic := kmsg.NewOffsetFetchRequestGroupTopic()
		topic.Topic, topic.Partitions = t.Topic, t.Partitions
		asked.Topics = append(asked.Topics, topic)
	}
	return asked
}

// fillOneGroup writes the response for a group in the form of the versions before v8.
func fillOneGroup(response *kmsg.OffsetFetchResponse, g kmsg.OffsetFetchResponseGroup) {
	if response.Version >= groupErrorInFetch {
		response.ErrorCode = g.ErrorCode
	}
	response.Topics = slices.Grow(response.Topics, len(g.Topics))
	for _, t := range g.Topics {
		out := kmsg.NewOffsetFetchResponseTopic()
		out.Topic, out.Partitions = t.Topic, slices.Grow(out.Partitions, len(t.Partitions))
		for _, p := range t.Partitions {
			partition := kmsg.NewOffsetFetchResponseTopicPartition()
			partition.Partition, partition.Offset, partition.LeaderEpoch = p.Partition, p.Offset, p.LeaderEpoch
			partition.Metadata, partition.ErrorCode = p.Metadata, p.ErrorCode
			out.Partitions = append(out.Partitions, partition)
		}
		response.Topics = append(response.Topics, out)
	}
}

// fetchGroup passes the committed offsets of one group to done. A nil topic list asks for all topics, and those that
// the caller may not describe are then omitted instead of rejected. stable is the request's RequireStable.
func (a *API) fetchGroup(c *call, asked kmsg.OffsetFetchRequestGroup, stable bool,
	done func(kmsg.OffsetFetchResponseGroup)) {
	if !a.allowed(c, auth.Describe, auth.Group(asked.Group)) {
		done(a.rejectedGroup(c, asked, kerr.GroupAuthorizationFailed))
		return
	}
	var topics []group.TopicPartitions
	var rejected []kmsg.OffsetFetchResponseGroupTopic
	if asked.Topics != nil {
		topics, rejected = a.fetchable(c, asked.Topics)
	}
	r := &group.FetchRequest{Group: asked.Group, MemberID: asked.MemberID, MemberEpoch: asked.MemberEpoch,
		Topics: topics, All: asked.Topics == nil, Stable: stable}
	fetched := &fetchedOffsets{api: a, call: c, all: r.All,
		topics: make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(asked.Topics))}
	a.Groups.Fetch(r, fetched, func(err error) {
		if err != nil {
			done(a.rejectedGroup(c, asked, err))
			return
		}
		out := kmsg.NewOffsetFetchResponseGroup()
		out.Group, out.Topics = asked.Group, append(fetched.topics, rejected...)
		done(out)
	})
}

// fetchable returns the topics that may be fetched, and error responses for the rest.
func (a *API) fetchable(c *call, asked []kmsg.OffsetFetchRequestGroupTopic) (topics []group.TopicPartitions,
	rejected []kmsg.OffsetFetchResponseGroupTopic) {
	topics = make([]group.TopicPartitions, 0, len(asked))
	for _, t := range asked {
		known := true
		if c.version() >= idsInOffsets {
			var topic *metadata.Topic
			if topic = a.Metadata.Image().TopicByID(t.TopicID); topic != nil {
				t.Topic = topic.Name
			}
			known = topic != nil
		}
		switch {
		case !known:
			rejected = append(rejected, a.rejectedOffsetTopic(c, t, kerr.UnknownTopicID))
		case !a.allowed(c, auth.Describe, auth.Topic(t.Topic)):
			rejected = append(rejected, a.rejectedOffsetTopic(c, t, kerr.TopicAuthorizationFailed))
		default:
			topics = append(topics, group.TopicPartitions{Topic: t.Topic, TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return topics, rejected
}

// fetchedOffsets builds the topics of a group's response. It implements group.OffsetCollector.
type fetchedOffsets struct {
	api    *API
	call   *call
	all    bool // the request names no topics
	topics []kmsg.OffsetFetchResponseGroupTopic
}

// BeginTopic omits a topic that the request did not name if the caller may not describe it, or if it lacks an id that
// the response needs.
func (f *fetchedOffsets) BeginTopic(name string, id kafka.UUID, partitions int) bool {
	if f.all && !f.api.allowedUnasked(f.call, auth.Describe, auth.Topic(name)) {
		return false
	}
	if f.all && f.call.version() >= idsInOffsets {
		if id = f.api.Metadata.Image().TopicID(name); id == kafka.ZeroUUID {
			return false
		}
	}
	f.topics = append(f.topics, kmsg.OffsetFetchResponseGroupTopic{Topic: name, TopicID: id,
		Partitions: make([]kmsg.OffsetFetchResponseGroupTopicPartition, 0, partitions)})
	return true
}

func (f *fetchedOffsets) AddPartition(p group.FetchedPartition) {
	t := &f.topics[len(f.topics)-1]
	t.Partitions = append(t.Partitions, f.api.fetchedOffset(f.call, p))
}

// noOffsetMetadata saves an allocation for each of the many offsets without metadata. It must not be changed.
var noOffsetMetadata = new("")

func (a *API) fetchedOffset(c *call, p group.FetchedPartition) kmsg.OffsetFetchResponseGroupTopicPartition {
	out := kmsg.OffsetFetchResponseGroupTopicPartition{Partition: p.Partition, Offset: p.Offset,
		LeaderEpoch: p.LeaderEpoch, Metadata: noOffsetMetadata, ErrorCode: a.reportError(c, p.Err)}
	if p.Metadata != "" {
		out.Metadata = new(p.Metadata)
	}
	return out
}

// rejectedOffsetTopic gives all partitions of a topic one error.
func (a *API) rejectedOffsetTopic(c *call, t kmsg.OffsetFetchRequestGroupTopic, err error,
) kmsg.OffsetFetchResponseGroupTopic {
	out := kmsg.NewOffsetFetchResponseGroupTopic()
	out.Topic, out.TopicID = t.Topic, t.TopicID
	out.Partitions = slices.Grow(out.Partitions, len(t.Partitions))
	for _, p := range t.Partitions {
		out.Partitions = append(out.Partitions,
			a.fetchedOffset(c, group.FetchedPartition{Partition: p, Offset: -1, LeaderEpoch: -1, Err: err}))
	}
	return out
}

// rejectedGroup returns the error result for a group. Before v2 only partitions can carry the error.
func (a *API) rejectedGroup(c *call, asked kmsg.OffsetFetchRequestGroup, err error) kmsg.OffsetFetchResponseGroup {
	out := kmsg.NewOffsetFetchResponseGroup()
	out.Group = asked.Group
	if c.version() >= groupErrorInFetch {
		out.ErrorCode = a.reportError(c, err)
		return out
	}
	for _, t := range asked.Topics {
		out.Topics = append(out.Topics, a.rejectedOffsetTopic(c, t, err))
	}
	return out
}
