package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// FindCoordinator (10).
//
// v1: transactional ids, error message, throttle time. v3: flexible. v4: several keys at once (KIP-699).
// v5: TRANSACTION_ABORTABLE. v6: share groups (KIP-932).

// The kinds of coordinator.
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
	shareCoordinator       = 2
)

// sharesInFind is the first version that supports share coordinators.
const sharesInFind = 6

// coordinatorResult holds the address of a coordinator, or the error of the search.
type coordinatorResult struct {
	node int32
	host string
	port int32
	err  error
}

func (a *API) findCoordinator(c *call, request *kmsg.FindCoordinatorRequest) kmsg.Response {
	response := newResponse[*kmsg.FindCoordinatorResponse](request)
	if request.Version < 4 {
		found := a.coordinatorOf(c, request.CoordinatorType, request.CoordinatorKey)
		response.NodeID, response.Host, response.Port = found.node, found.host, found.port
		response.ErrorCode = a.reportError(c, found.err)
		response.ErrorMessage = messageOf(found.err)
		a.noteCoordinatorLookup(c, request.CoordinatorType, request.CoordinatorKey, found.err)
		return response
	}
	response.Coordinators = make([]kmsg.FindCoordinatorResponseCoordinator, 0, len(request.CoordinatorKeys))
	for i, key := range request.CoordinatorKeys {
		found := a.coordinatorOf(c, request.CoordinatorType, key)
		if i == 0 {
			a.noteCoordinatorLookup(c, request.CoordinatorType, key, found.err)
		}
		out := kmsg.NewFindCoordinatorResponseCoordinator()
		out.Key, out.NodeID, out.Host, out.Port = key, found.node, found.host, found.port
		out.ErrorCode = a.reportError(c, found.err)
		out.ErrorMessage = kmsg.StringPtr("")
		needsMessage := errors.Is(found.err, kerr.InvalidRequest) && request.CoordinatorType != shareCoordinator ||
			errors.Is(found.err, kerr.ClusterAuthorizationFailed)
		if needsMessage {
			out.ErrorMessage = messageOf(found.err)
		}
		response.Coordinators = append(response.Coordinators, out)
	}
	return response
}

// messageOf returns Kafka's text for an error code, or "NONE" for success.
func messageOf(err error) *string {
	if err == nil {
		return kmsg.StringPtr("NONE")
	}
	return defaultText(code(err))
}

// coordinatorOf authorizes a lookup and returns the coordinator of key, which is the leader of the key's partition of
// an internal topic. If that topic is missing, it starts creating it and returns a retriable error.
func (a *API) coordinatorOf(c *call, kind int8, key string) coordinatorResult {
	failure := func(err error) coordinatorResult { return coordinatorResult{node: -1, port: -1, err: err} }
	topic := ""
	switch {
	case kind == groupCoordinator && !a.allowed(c, auth.Describe, auth.Group(key)):
		return failure(kerr.GroupAuthorizationFailed)
	case kind == transactionCoordinator && !a.allowed(c, auth.Describe, auth.TransactionalID(key)):
		return failure(kerr.TransactionalIDAuthorizationFailed)
	case kind == shareCoordinator && c.version() >= sharesInFind && !a.allowed(c, auth.ClusterAction, auth.Cluster):
		return failure(kerr.ClusterAuthorizationFailed)
	case kind == groupCoordinator:
		topic = kafka.OffsetsTopic
	case kind == transactionCoordinator:
		topic = kafka.TransactionsTopic
	case kind == shareCoordinator && c.version() >= sharesInFind:
		share, ok := sharestate.ParseKey(key)
		if !ok {
			return failure(kerr.InvalidRequest)
		}
		topic, key = kafka.ShareStateTopic, share.String()
	default:
		return failure(kerr.InvalidRequest)
	}
	image := a.Metadata.Image()
	t := image.Topic(topic)
	if t == nil {
		a.createAutomatic([]string{topic}, topicCreator{cause: new(c.caller)}, nil) // the client will retry
		return failure(coordinator.ErrNotAvailable)
	}
	leader := a.leaderOf(image, t, coordinator.PartitionFor(key, int32(t.NumPartitions())))
	if leader == nil {
		return failure(coordinator.ErrNotAvailable)
	}
	endpoint, ok := leader.Endpoint(c.caller.Listener)
	if !ok {
		return failure(coordinator.ErrNotAvailable)
	}
	return coordinatorResult{node: leader.ID, host: endpoint.Host, port: int32(endpoint.Port)}
}

// leaderOf returns the live broker that leads a partition, or nil.
func (a *API) leaderOf(image *metadata.Image, t *metadata.Topic, partition int32) *metadata.Broker {
	p := t.Partition(partition)
	if p == nil {
		return nil
	}
	if b := image.Broker(p.Leader); b != nil && !b.Fenced {
		return b
	}
	return nil
}
