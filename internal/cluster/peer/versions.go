package peer

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
)

// request sends a request in the highest version that both nodes know.
func (s *socket) request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return s.session.Request(ctx, req)
}

// dropNewerTags resets the tagged fields that the request's version lacks. kmsg would encode them, and Kafka would
// close the connection.
func dropNewerTags(req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		if req.Version < 15 {
			req.ReplicaState = kmsg.NewFetchRequestReplicaState()
		}
		for _, t := range req.Topics {
			for i := range t.Partitions {
				if req.Version < 17 {
					t.Partitions[i].ReplicaDirectoryID = kafka.ZeroUUID
				}
				if req.Version < 18 {
					t.Partitions[i].HighWatermark = math.MaxInt64
				}
			}
		}
	case *kmsg.BrokerHeartbeatRequest:
		if req.Version < 1 {
			req.OfflineLogDirs = nil
		}
		if req.Version < 2 {
			req.CordonedLogDirs = nil
		}
	}
}
