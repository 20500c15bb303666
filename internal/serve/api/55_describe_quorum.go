package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
)

// DescribeQuorum (55): this node is the only voter.
//
// v0: KIP-595. v1: times of the last fetches (KIP-836). v2: error texts, ids of directories, endpoints (KIP-853).

// Quorum is the state of the metadata quorum.
type Quorum struct {
	LeaderEpoch int32
	EndOffset   int64
	// DirectoryID is the id of the voter's log directory, or zero if voters are not identified by directory.
	DirectoryID kafka.UUID
}

func (a *API) describeQuorum(c *call, request *kmsg.DescribeQuorumRequest) kmsg.Response {
	response := answerTo[*kmsg.DescribeQuorumResponse](request)
	response.ErrorMessage = kmsg.StringPtr("")
	if !a.allowed(c, auth.Describe, auth.Cluster) {
		response.ErrorCode = a.failed(c, kerr.ClusterAuthorizationFailed)
		response.ErrorMessage = errorText(kerr.ClusterAuthorizationFailed)
		return response
	}
	if t := request.Topics; len(t) != 1 || t[0].Topic != kafka.MetadataTopic ||
		len(t[0].Partitions) != 1 || t[0].Partitions[0].Partition != 0 {
		return a.refuseQuorum(c, request, response)
	}
	out := kmsg.NewDescribeQuorumResponseTopicPartition()
	out.ErrorMessage = kmsg.StringPtr("")
	q, now := a.Quorum(), a.Clock().UnixMilli()
	out.LeaderID, out.LeaderEpoch, out.HighWatermark = a.NodeID, q.LeaderEpoch, q.EndOffset
	self := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
	self.ReplicaID, self.ReplicaDirectoryID, self.LogEndOffset = a.NodeID, q.DirectoryID, q.EndOffset
	self.LastFetchTimestamp, self.LastCaughtUpTimestamp = now, now
	out.CurrentVoters = append(out.CurrentVoters, self)
	if a.Leader != nil {
		for _, f := range a.Leader.Followers() {
			out.Observers = append(out.Observers, kmsg.DescribeQuorumResponseTopicPartitionReplicaState{ReplicaID: f.ID,
				ReplicaDirectoryID: f.DirectoryID, LogEndOffset: f.EndOffset, LastFetchTimestamp: f.FetchMs,
				LastCaughtUpTimestamp: f.CaughtUpMs})
		}
	}
	topic := kmsg.NewDescribeQuorumResponseTopic()
	topic.Topic, topic.Partitions = kafka.MetadataTopic, append(topic.Partitions, out)
	response.Topics = append(response.Topics, topic)
	node := kmsg.NewDescribeQuorumResponseNode()
	node.NodeID = a.NodeID
	for controller := range a.Metadata.Image().Controllers() {
		if controller.ID != a.NodeID {
			continue
		}
		for _, e := range controller.Endpoints {
			node.Listeners = append(node.Listeners,
				kmsg.DescribeQuorumResponseNodeListener{Name: e.Name, Host: e.Host, Port: e.Port})
		}
	}
	response.Nodes = append(response.Nodes, node)
	return response
}

// refuseQuorum answers a request for anything other than the single metadata partition.
func (a *API) refuseQuorum(c *call, request *kmsg.DescribeQuorumRequest, response *kmsg.DescribeQuorumResponse,
) kmsg.Response {
	for _, t := range request.Topics {
		topic := kmsg.NewDescribeQuorumResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			out := kmsg.NewDescribeQuorumResponseTopicPartition()
			out.Partition, out.ErrorCode = p.Partition, a.failed(c, kerr.UnknownTopicOrPartition)
			out.ErrorMessage = errorText(kerr.UnknownTopicOrPartition)
			topic.Partitions = append(topic.Partitions, out)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}
