package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/security/auth"
)

// OffsetForLeaderEpoch (23).
//
// v0: end offset of an epoch (KIP-101). v1: leader epoch in the response. v2: current leader epoch, throttle time
// (KIP-320). v3: replica id (KIP-392). v4: flexible.

func (a *API) offsetForLeaderEpoch(c *call, request *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	response := newResponse[*kmsg.OffsetForLeaderEpochResponse](request)
	c.replicates = a.allowedQuietly(c, auth.ClusterAction, auth.Cluster)
	response.Topics = make([]kmsg.OffsetForLeaderEpochResponseTopic, 0, len(request.Topics))
	for _, t := range request.Topics {
		out := kmsg.NewOffsetForLeaderEpochResponseTopic()
		out.Topic, out.Partitions = t.Topic, make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, 0, len(t.Partitions))
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, a.epochEnd(c, request.Version, t.Topic, p))
		}
		response.Topics = append(response.Topics, out)
	}
	return response
}

func (a *API) epochEnd(c *call, version int16, topic string, in kmsg.OffsetForLeaderEpochRequestTopicPartition,
) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	out := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
	out.Partition, out.LeaderEpoch, out.EndOffset = in.Partition, -1, -1
	if !a.allowedTopic(c, auth.Describe, topic) {
		out.ErrorCode = a.reportError(c, kerr.TopicAuthorizationFailed)
		return out
	}
	p, err := a.partitionByName(topic, in.Partition)
	if err == nil {
		current := int32(replica.NoEpoch)
		if version >= 2 {
			current = in.CurrentLeaderEpoch
		}
		var end replica.EpochEnd
		end, err = p.EpochEnd(current, in.LeaderEpoch)
		out.LeaderEpoch, out.EndOffset = end.Epoch, end.EndOffset
	}
	out.ErrorCode = a.reportError(c, err)
	return out
}
