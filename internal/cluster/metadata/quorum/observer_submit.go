package quorum

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
)

// Submit implements [Submitter] for the commands that a broker sends on its own behalf; requests of clients go through
// [Observer.Forward]. It repeats the command until the active controller responds, for at most a minute. The image may
// not have the change yet when Submit returns.
//
// A rejection is returned as a *[controller.Error] that wraps the corresponding *kerr.Error. Submit may also fail with
// ErrFailed, ErrClosed or a context error.
func (ob *Observer) Submit(ctx context.Context, cmd controller.Command, _ auth.Principal) (any, error) {
	switch cmd := cmd.(type) {
	case controller.RegisterBroker:
		return ob.register(ctx, cmd.Registration)
	case controller.BrokerHeartbeat:
		return ob.heartbeat(ctx, cmd)
	case controller.AlterPartition:
		return ob.alterPartition(ctx, cmd)
	case controller.AssignReplicasToDirs:
		return ob.assignDirectories(ctx, cmd)
	case controller.AllocateProducerIDs:
		return ob.allocateProducerIDs(ctx, cmd)
	case controller.CreateTopics:
		return ob.createTopics(ctx, cmd)
	}
	return nil, fmt.Errorf("a %T cannot be sent to a remote controller; this is a bug in Tidemark", cmd)
}

// reasons lets callers treat a rejection by a remote controller like one by the local controller.
var reasons = map[int16]error{
	kerr.BrokerIDNotRegistered.Code:       controller.ErrBrokerNotRegistered,
	kerr.DuplicateBrokerRegistration.Code: controller.ErrDuplicateBrokerRegistration,
	kerr.FencedLeaderEpoch.Code:           controller.ErrFencedLeaderEpoch,
	kerr.InconsistentClusterID.Code:       controller.ErrInconsistentClusterID,
	kerr.IneligibleReplica.Code:           controller.ErrIneligibleReplica,
	kerr.InvalidRegistration.Code:         controller.ErrInvalidRegistration,
	kerr.InvalidReplicationFactor.Code:    controller.ErrInvalidReplicationFactor,
	kerr.InvalidRequest.Code:              controller.ErrInvalidRequest,
	kerr.InvalidUpdateVersion.Code:        controller.ErrInvalidUpdateVersion,
	kerr.NewLeaderElected.Code:            controller.ErrNewLeaderElected,
	kerr.NotController.Code:               controller.ErrNotController,
	kerr.NotLeaderForPartition.Code:       controller.ErrNotLeaderOrFollower,
	kerr.StaleBrokerEpoch.Code:            controller.ErrStaleBrokerEpoch,
	kerr.ThrottlingQuotaExceeded.Code:     controller.ErrQuotaExceeded,
	kerr.TopicAlreadyExists.Code:          controller.ErrTopicExists,
	kerr.UnknownTopicID.Code:              controller.ErrUnknownTopicID,
	kerr.UnknownTopicOrPartition.Code:     controller.ErrUnknownTopic,
	kerr.UnsupportedVersion.Code:          controller.ErrUnsupportedVersion,
}

// RemoteError converts the error code and text in a response of a remote controller. It returns nil for success.
func RemoteError(code int16, message *string) *controller.Error {
	if code == 0 {
		return nil
	}
	e := &controller.Error{Reason: kerr.ErrorForCode(code)}
	if reason := reasons[code]; reason != nil {
		e.Reason = fmt.Errorf("%w (%w)", reason, e.Reason)
	}
	if message != nil {
		e.Message = *message
	}
	return e
}

func (ob *Observer) register(ctx context.Context, r controller.Registration) (any, error) {
	req := &kmsg.BrokerRegistrationRequest{BrokerID: r.BrokerID, ClusterID: r.ClusterID, IncarnationID: r.IncarnationID,
		Rack: r.Rack, LogDirs: wireIDs(r.LogDirs), PreviousBrokerEpoch: r.PreviousEpoch}
	for _, e := range r.Endpoints {
		req.Listeners = append(req.Listeners, kmsg.BrokerRegistrationRequestListener{Name: e.Name, Host: e.Host,
			Port: e.Port, SecurityProtocol: e.SecurityProtocol})
	}
	for _, f := range r.Features {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name,
			MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	resp, err := send(ctx, ob, heartbeatChannel, req, func(r *kmsg.BrokerRegistrationResponse) int16 {
		return r.ErrorCode
	})
	if err != nil {
		return nil, err
	}
	return controller.BrokerRegistered{Epoch: resp.BrokerEpoch}, nil
}

// wireIDs sorts directory ids. It distinguishes nil from an empty list, which uncordons all directories.
func wireIDs(ids []kafka.UUID) [][16]byte {
	if ids == nil {
		return nil
	}
	out := make([][16]byte, 0, len(ids))
	for _, id := range slices.SortedFunc(slices.Values(ids), kafka.UUID.Compare) {
		out = append(out, id)
	}
	return out
}

func (ob *Observer) heartbeat(ctx context.Context, c controller.BrokerHeartbeat) (any, error) {
	req := &kmsg.BrokerHeartbeatRequest{BrokerID: c.BrokerID, BrokerEpoch: c.BrokerEpoch,
		CurrentMetadataOffset: c.CurrentOffset, WantFence: c.WantFence, WantShutdown: c.WantShutdown,
		OfflineLogDirs: wireIDs(c.OfflineDirs), CordonedLogDirs: wireIDs(c.CordonedDirs)}
	writeHeartbeatTags(&req.UnknownTags, c)
	resp, err := send(ctx, ob, heartbeatChannel, req, func(r *kmsg.BrokerHeartbeatResponse) int16 { return r.ErrorCode })
	if err != nil {
		return nil, err
	}
	return controller.HeartbeatReply{IsCaughtUp: resp.IsCaughtUp, IsFenced: resp.IsFenced,
		ShouldShutDown: resp.ShouldShutdown, ShortSession: hasTag(&resp.UnknownTags, shortSessionTag),
		MetadataOffset: metadataOffset(&resp.UnknownTags)}, nil
}

func (ob *Observer) allocateProducerIDs(ctx context.Context, c controller.AllocateProducerIDs) (any, error) {
	req := &kmsg.AllocateProducerIDsRequest{BrokerID: c.BrokerID, BrokerEpoch: c.BrokerEpoch}
	resp, err := send(ctx, ob, commandChannel, req, func(r *kmsg.AllocateProducerIDsResponse) int16 { return r.ErrorCode })
	if err != nil {
		return nil, err
	}
	return controller.ProducerIDBlock{First: resp.ProducerIDStart, Len: resp.ProducerIDLen}, nil
}
