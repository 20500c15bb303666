package broker

import (
	"context"

	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/noderpc"
)

// replicaLogs is the request of an unclean recovery. Kafka's requests would not do: they do not show whether a log was
// synced, and a dedicated controller has no credentials to send them.
const replicaLogs noderpc.Kind[active.LogsRequest, active.LogsResponse] = "replica-logs"

// describeLogs handles replicaLogs.
func (cb *clusterBroker) describeLogs(ctx context.Context, r active.LogsRequest) (active.LogsResponse, error) {
	if err := cb.observer.Await(ctx, r.MetadataOffset); err != nil {
		return active.LogsResponse{}, err
	}
	logs := cb.service.replicas.DescribeLogs(r.Partitions)
	return active.LogsResponse{BrokerEpoch: cb.lifecycle.Epoch(), Logs: logs}, nil
}

// requestLogs implements active.DescribeLogsFunc.
func (c *clusterController) requestLogs(ctx context.Context, broker int32, r active.LogsRequest,
) (active.LogsResponse, error) {
	return replicaLogs.Call(ctx, c.base.mux, broker, r)
}
