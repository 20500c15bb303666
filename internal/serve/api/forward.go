package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
	"tidemark/internal/serve/audit"
)

// With Tidemark controllers, a broker that forwards a metadata change waits up to 5 seconds until it has applied the
// change itself, and only then responds. A client therefore finds a new topic on the broker through which it created
// the topic.

// Forwarder passes requests to the active controller on behalf of a client (KIP-590). See [quorum.Observer].
type Forwarder interface {
	Forward(ctx context.Context, client *protocol.Conn, h protocol.RequestHeader, body []byte) ([]byte, error)
	ControllerVersions() []protocol.Range
	// Decided returns the metadata offset to await in order to see the forwarded changes, or 0 if it is unknown.
	Decided() int64
	Await(ctx context.Context, offset int64) error
}

// forwardedKeys are the APIs that a remote controller handles.
var forwardedKeys = []kmsg.Key{
	kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.CreatePartitions,
	kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.ElectLeaders,
	kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments, kmsg.AlterClientQuotas,
	kmsg.AlterUserSCRAMCredentials, kmsg.DescribeQuorum, kmsg.UpdateFeatures, kmsg.UnregisterBroker, kmsg.AddRaftVoter,
	kmsg.RemoveRaftVoter, kmsg.UnregisterController,
}

// isForwardable reports whether an API may be sent in an Envelope. Besides forwardedKeys, that includes config changes,
// which a broker forwards only in part.
func isForwardable(number int16) bool {
	key := kmsg.Key(number)
	return slices.Contains(forwardedKeys, key) || key == kmsg.AlterConfigs || key == kmsg.IncrementalAlterConfigs
}

// withForwarding replaces the handlers that would submit a command to the local controller.
func (a *API) withForwarding(local []handler) []handler {
	if a.Forwarder == nil {
		return local
	}
	all := slices.DeleteFunc(local, func(h handler) bool { return slices.Contains(forwardedKeys, kmsg.Key(h.Key)) })
	for _, key := range forwardedKeys {
		versions := protocol.KafkaRange(key.Int16())
		versions.Min = 0 // Options.Profile may narrow the range
		all = append(all, decoding(versions.Key, versions.Min, versions.Max, (*API).forward))
	}
	return all
}

// limitToController removes the versions that this broker would forward and the controller would reject.
func (a *API) limitToController(keys []kmsg.ApiVersionsResponseApiKey) []kmsg.ApiVersionsResponseApiKey {
	if a.Forwarder == nil {
		return keys
	}
	controllerVersions := a.Forwarder.ControllerVersions()
	kept := keys[:0]
	for _, k := range keys {
		if isForwardable(k.ApiKey) {
			common, ok := protocol.Range{Key: k.ApiKey, Min: k.MinVersion, Max: k.MaxVersion}.Intersect(controllerVersions)
			if !ok {
				continue
			}
			k.MaxVersion = common.Max
			if common.Min > protocol.KafkaRange(k.ApiKey).Min { // see askController
				k.MinVersion = common.Min
			}
		}
		kept = append(kept, k)
	}
	return kept
}

// forward sends the bytes of a request to the controller. They are decoded first, so that a malformed request ends
// only its own connection.
func (a *API) forward(c *call, request kmsg.Request) {
	if err := a.checkForwarded(c, request); err != nil {
		c.reply(c.encode(a.rejectRequest(c, request, err)))
		return
	}
	t := a.auditorOf(c)
	response, err := a.askController(c, t, request, c.request.Body)
	switch {
	case errors.Is(err, kerr.UnsupportedVersion):
		// The controller has changed. The client asks for the versions again when it reconnects.
		c.reply(protocol.Response{Close: true, Err: err})
	case err != nil:
		response = a.rejectRequest(c, request, err)
		auditForwarded(t, request, response)
		c.reply(c.encode(response))
	default:
		auditForwarded(t, request, response)
		c.reply(c.encodeForwarded(response))
	}
}

// checkForwarded runs the checks that a broker runs before forwarding.
func (a *API) checkForwarded(c *call, request kmsg.Request) (err error) {
	switch request := request.(type) {
	case *kmsg.AlterUserSCRAMCredentialsRequest: // the controller cannot know this broker's inter-broker user
		err = a.checkKeepsNodeUsers(scramChanges(request))
		if err != nil && !a.allowed(c, auth.Alter, auth.Cluster) {
			err = kerr.ClusterAuthorizationFailed
		}
	case *kmsg.CreateDelegationTokenRequest:
		_, err = a.checkNewToken(c, tokenOwner(c, request), request)
	case *kmsg.RenewDelegationTokenRequest, *kmsg.ExpireDelegationTokenRequest:
		if !c.mayManageTokens() {
			err = kerr.DelegationTokenRequestNotAllowed
		}
	}
	return err
}

// askController forwards the encoded request under the call's header. Its errors are meant for the client.
//
// A request version that Kafka 4 removed is forwarded as the oldest version that Kafka 4 supports. The added fields
// have defaults that preserve the meaning.
func (a *API) askController(c *call, t *audit.Auditor, request kmsg.Request, body []byte) (kmsg.Response, error) {
	header := c.request.Header
	response := request.ResponseKind()
	if oldest := protocol.KafkaRange(header.Key).Min; header.Version < oldest {
		request.SetVersion(oldest)
		header.Version, body = oldest, request.AppendTo(nil)
		request.SetVersion(c.version())
	}
	c.beginWait(a.Clock())
	defer func() { c.endWait(a.Clock()) }()
	result, err := a.Forwarder.Forward(context.WithValue(t.Watch(c.ctx), originKey{}, true), c.request.Conn, header, body)
	switch {
	case err == nil:
		a.expectErrors(c)
		a.awaitChange(c)
		response.SetVersion(header.Version)
		defer response.SetVersion(c.version())
		return response, response.ReadFrom(result)
	case errors.Is(err, kerr.UnsupportedVersion):
		return nil, err
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), quorum.IsFailure(err):
		return nil, kerr.RequestTimedOut // the controller may have executed it
	default:
		// The copy hides the error code, which is about this broker's permissions and not the client's.
		return nil, errors.New(err.Error())
	}
}

// changeTimeout limits how long the response to a change waits for this broker to apply it.
const changeTimeout = 5 * time.Second

// awaitChange waits until this broker has applied a forwarded change, so that the client can read its own write.
func (a *API) awaitChange(c *call) {
	offset := a.Forwarder.Decided()
	key := kmsg.Key(c.key())
	if offset == 0 || key == kmsg.DescribeQuorum || key == kmsg.ListPartitionReassignments {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, changeTimeout)
	defer cancel()
	_ = a.Forwarder.Await(ctx, offset) // the change stays committed even if the wait times out
}

// encodeForwarded encodes a controller's response, and mutes the client for the throttle time in it.
func (c *call) encodeForwarded(response kmsg.Response) protocol.Response {
	var wait time.Duration
	if throttled, ok := response.(kmsg.ThrottleResponse); ok {
		ms, _ := throttled.Throttle()
		wait = time.Duration(ms) * time.Millisecond
	}
	if c.meter != nil {
		c.meter.impose(quota.Mutation, wait)
	}
	reply := c.encode(response)
	reply.Throttle = wait
	return reply
}

// anyController returns the broker to report as the controller, or -1. All brokers forward, so a random one spreads the
// load, and a client that asks again avoids a dead one.
func (a *API) anyController(live []int32) int32 {
	switch {
	case len(live) == 0:
		return -1
	case !a.inCluster():
		return live[len(live)-1]
	}
	return live[a.Rand()%uint64(len(live))]
}
