package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
)

// shareVersionFeature enables share groups in a cluster.
const shareVersionFeature = "share.version"

// shareGroupsEnabled reports whether share groups are served.
func (a *API) shareGroupsEnabled() bool {
	return a.Metadata.Image().FeatureLevel(shareVersionFeature) >= 1
}

// shareStateCodes maps the rejections of the share coordinator to Kafka's error codes; see codes.
var shareStateCodes = []errorCode{
	{sharestate.ErrFencedLeaderEpoch, kerr.FencedLeaderEpoch.Code},
	{sharestate.ErrFencedStateEpoch, kerr.FencedStateEpoch.Code},
	{sharestate.ErrUnknownPartition, kerr.UnknownTopicOrPartition.Code},
	{sharestate.ErrInvalid, kerr.InvalidRequest.Code},
}

// createShareTopic creates __share_group_state in the background.
func (a *API) createShareTopic() {
	a.createAutomatic([]string{kafka.ShareStateTopic}, topicCreator{}, nil)
}

// stateRequest collects the parts of a request for the state of share partitions (keys 83 to 87).
type stateRequest struct {
	op    sharestate.Op
	group string
	parts []sharestate.Request
	// hasEmptyTopic is set if a topic has no partitions. Kafka then ignores the whole request.
	hasEmptyTopic bool
}

func (r *stateRequest) add(topic kafka.UUID, partition int32, state sharestate.State) {
	r.parts = append(r.parts, sharestate.Request{Op: r.op, State: state,
		Key: sharestate.Key{Group: r.group, TopicID: topic, Partition: partition}})
}

// stateResult is the result for one share partition.
type stateResult struct {
	sharestate.State
	partition int32
	code      int16
	text      *string
}

// stateTopic holds the results for one topic.
type stateTopic struct {
	id      kafka.UUID
	results []stateResult
}

// serveState runs all parts of a request. A share partition that is listed twice gets the response of the last part.
func (a *API) serveState(c *call, r *stateRequest, done func([]stateTopic)) {
	allowed := a.allowed(c, auth.ClusterAction, auth.Cluster)
	if allowed {
		c.markFromNode()
	}
	if allowed && (r.hasEmptyTopic || r.group == "") {
		r.parts = nil
	}
	if r.op == sharestate.Read && !c.chargeRepeatedStates(r.parts) {
		done(nil)
		return
	}
	c.beginWait(a.Clock())
	put := gather(len(r.parts), func(results []stateResult) {
		c.endWait(a.Clock())
		var merged partitionSet[stateResult]
		for i, result := range results {
			merged.put(string(r.parts[i].Key.TopicID[:]), result.partition, result)
		}
		topics := make([]stateTopic, len(merged.topics))
		for i, t := range merged.topics {
			copy(topics[i].id[:], t.name)
			for _, p := range t.partitions {
				topics[i].results = append(topics[i].results, p.value)
			}
		}
		done(topics)
	})
	for i, part := range r.parts {
		completed := func(state sharestate.State, err error) {
			if err != nil {
				state = sharestate.State{DeliveryCompleteCount: sharestate.Unset}
			}
			put(i, stateResult{state, part.Key.Partition, a.reportError(c, err), stateText(r.op, err)})
		}
		if allowed {
			a.Shares.Do(part, completed)
		} else {
			completed(sharestate.State{}, kerr.ClusterAuthorizationFailed)
		}
	}
}

// chargeRepeatedStates counts duplicate share partitions against maxRepeatedBytes, and returns false above that limit.
// All reads run concurrently, so their sizes are not known in time and a large state is assumed.
func (c *call) chargeRepeatedStates(parts []sharestate.Request) bool {
	const stateBytes = 256 << 10
	seen := seenNames[sharestate.Key]{}
	for _, part := range parts {
		if seen.seenBefore(part.Key) && !c.chargeRepeat(stateBytes) {
			return false
		}
	}
	return true
}

// stateFailures holds the operation names for Kafka's "Unable to ..." messages, in API key order.
var stateFailures = [...]string{"initialize share group state", "read share group state", "write share group state",
	"delete share group state", "read share group state summary"}

// stateText returns the message for an error of the share coordinator, or nil.
func stateText(op sharestate.Op, err error) *string {
	var invalid sharestate.InvalidError
	switch n := code(err); {
	case err == nil:
		return nil
	case errors.As(err, &invalid):
		return new(string(invalid))
	case n == kerr.UnknownServerError.Code:
		return new("Unable to " + stateFailures[op-sharestate.Initialize] + ": " + err.Error())
	case n == kerr.NotCoordinator.Code, n == kerr.CoordinatorLoadInProgress.Code, n == kerr.CoordinatorNotAvailable.Code:
		return new("Unable to " + stateFailures[op-sharestate.Initialize] + ": " + *defaultText(n))
	default:
		return defaultText(n)
	}
}
