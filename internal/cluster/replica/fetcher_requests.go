package replica

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
)

// fetchRequest builds the next Fetch. Its max wait is capped so that the response arrives when the earliest partition
// backoff ends.
func (f *fetcher) fetchRequest(wanted []*fetchState, brokerEpoch int64, wait time.Duration) kmsg.Request {
	settings, node := f.cluster.settings.Load(), f.cluster.manager.opts.NodeID
	r := kmsg.NewPtrFetchRequest()
	r.Version = metadata.FetchVersion(f.cluster.image.Load().MetadataVersion())
	protocol.SetClock(&r.UnknownTags, f.cluster.manager.opts.Clock().UnixMilli())
	const replicaStateVersion = 15
	if r.Version >= replicaStateVersion {
		r.ReplicaState.ID, r.ReplicaState.Epoch = node, brokerEpoch
	} else {
		r.ReplicaID = node
	}
	r.MaxWaitMillis = int32(min(wait+time.Millisecond, settings.FetchWait).Milliseconds())
	r.MinBytes, r.MaxBytes = settings.FetchMinBytes, settings.ResponseMaxBytes
	moved, forgotten := f.session.update(wanted)
	r.SessionID, r.SessionEpoch, r.ForgottenTopics = f.session.id, f.session.epoch, forgotten
	partitions := make([]kmsg.FetchRequestTopicPartition, len(moved)) // shared by all topics
	for i, state := range moved {
		if p := state.partition; i == 0 || p.TopicID != moved[i-1].partition.TopicID {
			r.Topics = append(r.Topics, kmsg.FetchRequestTopic{TopicID: p.TopicID, Partitions: partitions[i:i]})
		}
		in, topic := kmsg.NewFetchRequestTopicPartition(), &r.Topics[len(r.Topics)-1]
		in.Partition, in.CurrentLeaderEpoch = state.partition.ID, state.leaderEpoch
		in.PartitionMaxBytes = settings.FetchMaxBytes
		in.FetchOffset, in.LastFetchedEpoch, in.LogStartOffset = state.at.end, state.at.lastEpoch, state.at.durableStart
		if state.refuses {
			protocol.SetRefusesTruncation(&in.UnknownTags)
		}
		topic.Partitions = append(topic.Partitions, in)
	}
	return r
}

func (f *fetcher) offsetsRequest(all []*fetchState) kmsg.Request {
	r := kmsg.NewPtrListOffsetsRequest()
	r.Version = metadata.ListOffsetsVersion(f.cluster.image.Load().MetadataVersion())
	r.ReplicaID = f.cluster.manager.opts.NodeID
	topics := map[string]int{}
	for _, state := range all {
		name := state.partition.Topic
		if _, listed := topics[name]; !listed {
			topics[name] = len(r.Topics)
			r.Topics = append(r.Topics, kmsg.ListOffsetsRequestTopic{Topic: name})
		}
		in, topic := kmsg.NewListOffsetsRequestTopicPartition(), &r.Topics[topics[name]]
		in.Partition, in.CurrentLeaderEpoch, in.Timestamp = state.partition.ID, state.leaderEpoch, state.lookup
		if state.polling {
			in.Timestamp = Earliest
		}
		topic.Partitions = append(topic.Partitions, in)
	}
	return r
}
