package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/share/sharestate"
)

// ReadShareGroupState (84).
//
// v0: KIP-932. The leader of a partition sends it before its first delivery to a group, and so fences earlier leaders.

func (a *API) readShareGroupState(c *call, request *kmsg.ReadShareGroupStateRequest, done func(kmsg.Response)) {
	r := &stateRequest{op: sharestate.Read, group: request.GroupID}
	for _, t := range request.Topics {
		r.hollow = r.hollow || len(t.Partitions) == 0
		for _, p := range t.Partitions {
			r.add(t.TopicID, p.Partition, sharestate.State{LeaderEpoch: p.LeaderEpoch})
		}
	}
	a.serveState(c, r, func(topics []stateTopic) {
		response := answerTo[*kmsg.ReadShareGroupStateResponse](request)
		response.Topics = make([]kmsg.ReadShareGroupStateResponseTopic, len(topics))
		for i, t := range topics {
			partitions := make([]kmsg.ReadShareGroupStateResponseTopicPartition, len(t.answers))
			for j, answer := range t.answers {
				p := &partitions[j]
				p.Partition, p.ErrorCode, p.ErrorMessage = answer.partition, answer.code, answer.text
				p.StateEpoch, p.StartOffset = answer.StateEpoch, answer.StartOffset
				for _, b := range answer.Batches {
					p.StateBatches = append(p.StateBatches, kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{
						FirstOffset: b.First, LastOffset: b.Last, DeliveryState: int8(b.Delivery), DeliveryCount: b.Count})
				}
			}
			response.Topics[i].TopicID, response.Topics[i].Partitions = t.id, partitions
		}
		done(response)
	})
}
