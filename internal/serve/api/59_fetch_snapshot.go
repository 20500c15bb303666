package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metalog"
	"tidemark/internal/kafka"
)

// FetchSnapshot (59).
//
// v0: KIP-630. v1: the leader's address (KIP-853).

func (a *API) fetchSnapshot(c *call, request *kmsg.FetchSnapshotRequest) kmsg.Response {
	response := answerTo[*kmsg.FetchSnapshotResponse](request)
	err := a.admitBroker(c, request.ClusterID)
	if err == nil && (len(request.Topics) != 1 || len(request.Topics[0].Partitions) != 1) {
		err = kerr.InvalidRequest
	}
	if err != nil {
		response.ErrorCode = a.failed(c, err)
		return response
	}
	topic, p := request.Topics[0].Topic, request.Topics[0].Partitions[0]
	out := kmsg.NewFetchSnapshotResponseTopicPartition()
	out.Partition, err = p.Partition, kerr.UnknownTopicOrPartition
	if topic == kafka.MetadataTopic && p.Partition == 0 {
		id := metalog.SnapshotID{EndOffset: p.SnapshotID.EndOffset, Epoch: p.SnapshotID.Epoch}
		out.Bytes, out.Size, err = a.Leader.ReadSnapshot(p.CurrentLeaderEpoch, id, p.Position, request.MaxBytes)
		out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = a.NodeID, a.Leader.LeaderEpoch()
	}
	if out.ErrorCode = a.failed(c, err); err == nil {
		out.SnapshotID.EndOffset, out.SnapshotID.Epoch, out.Position = p.SnapshotID.EndOffset, p.SnapshotID.Epoch, p.Position
	}
	response.Topics = []kmsg.FetchSnapshotResponseTopic{
		{Topic: topic, Partitions: []kmsg.FetchSnapshotResponseTopicPartition{out}}}
	if e := a.controllerEndpoint(c); request.Version >= 1 {
		response.NodeEndpoints = []kmsg.FetchSnapshotResponseNodeEndpoint{{NodeID: a.NodeID, Host: e.Host, Port: e.Port}}
	}
	return response
}
