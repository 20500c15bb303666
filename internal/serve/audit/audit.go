// Package audit describes changes of the cluster's metadata for the audit log.
//
// The node that receives a client's request logs each change. Changes made by a controller are derived from the request
// and the response, so the lines are the same for a local, a remote and a Kafka controller.
package audit

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// An entry is written after its change, so a crash between the two leaves a change without an entry.

// none is the error code for success.
const none int16 = 0

// Auditor writes the changes of one request to the audit log.
type Auditor struct {
	Audit        *auth.Audit
	Logger       *slog.Logger
	Node         func() *config.Node
	Image        func() *metadata.Image
	OnController bool // the request came to a controller listener

	Caller *auth.Context   // nil if the broker itself made the change
	Before *metadata.Image // metadata before the request, to describe what the request removes
	Began  time.Time
	// Delegated reports whether the forwarding broker audits the request instead.
	Delegated func() bool
	// OutcomeUnknown is set if a controller may have executed the request without confirming it.
	OutcomeUnknown bool

	unknownOutcomes int
}

// Watch returns a context for a request to a remote controller. If the response is lost, OutcomeUnknown is set.
func (a *Auditor) Watch(ctx context.Context) context.Context {
	return quorum.OnLostResponse(ctx, func() { a.OutcomeUnknown = true })
}

// Response logs the changes shown by a controller's response. Configs and new ACLs have their own methods.
func (a *Auditor) Response(request kmsg.Request, response kmsg.Response) {
	switch out := response.(type) {
	case *kmsg.CreateTopicsResponse:
		a.createdTopics(request.(*kmsg.CreateTopicsRequest), out)
	case *kmsg.DeleteTopicsResponse:
		a.deletedTopics(out)
	case *kmsg.CreatePartitionsResponse:
		a.addedPartitions(request.(*kmsg.CreatePartitionsRequest), out)
	case *kmsg.AlterPartitionAssignmentsResponse:
		a.reassignments(request.(*kmsg.AlterPartitionAssignmentsRequest), out)
	case *kmsg.ElectLeadersResponse:
		a.elections(request.(*kmsg.ElectLeadersRequest), out)
	case *kmsg.AlterClientQuotasResponse:
		a.quotas(request.(*kmsg.AlterClientQuotasRequest), out)
	case *kmsg.UpdateFeaturesResponse:
		a.features(request.(*kmsg.UpdateFeaturesRequest), out)
	case *kmsg.UnregisterBrokerResponse:
		a.add(out.ErrorCode, "broker unregistered", "broker", request.(*kmsg.UnregisterBrokerRequest).BrokerID)
	case *kmsg.UnregisterControllerResponse:
		a.add(out.ErrorCode, "controller unregistered", "controller",
			request.(*kmsg.UnregisterControllerRequest).ControllerID)
	case *kmsg.AddRaftVoterResponse:
		a.add(out.ErrorCode, "voter added", "voter", request.(*kmsg.AddRaftVoterRequest).VoterID)
	case *kmsg.RemoveRaftVoterResponse:
		a.add(out.ErrorCode, "voter removed", "voter", request.(*kmsg.RemoveRaftVoterRequest).VoterID)
	default:
		a.securityChanges(request, response)
	}
}

// inconclusive lists the errors that are possible even though the change was made: those for a lost response, and those
// for a retried change.
var inconclusive = []*kerr.Error{kerr.RequestTimedOut, kerr.UnknownServerError, kerr.NotController,
	kerr.NotLeaderForPartition, kerr.TopicAlreadyExists, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID,
	kerr.InvalidPartitions, kerr.ElectionNotNeeded, kerr.NoReassignmentInProgress, kerr.ResourceNotFound,
	kerr.DelegationTokenNotFound, kerr.BrokerIDNotRegistered, kerr.DuplicateVoter, kerr.VoterNotFound}

// add logs a change, unless the error code shows that it was rejected.
func (a *Auditor) add(code int16, change string, attrs ...any) {
	switch {
	case a.Delegated():
	case code == none:
		a.Audit.Changed(a.Caller, change, attrs...)
	case a.OutcomeUnknown && slices.ContainsFunc(inconclusive, func(e *kerr.Error) bool { return e.Code == code }):
		a.addUnknown(change, attrs...)
	}
}

// MaxUnknownOutcomes limits the lines per request for changes with an unknown outcome. The client may not be authorized
// for these changes, and must not be able to flood the audit log.
const MaxUnknownOutcomes = 100

// addUnknown logs a change that may or may not have been made. After MaxUnknownOutcomes lines for one request, it
// writes one more to say that the rest are omitted.
func (a *Auditor) addUnknown(change string, attrs ...any) {
	const message = "outcome unknown"
	switch a.unknownOutcomes++; {
	case a.Delegated():
	case a.unknownOutcomes <= MaxUnknownOutcomes:
		a.Audit.Changed(a.Caller, message, append([]any{"change", change}, attrs...)...)
	case a.unknownOutcomes == MaxUnknownOutcomes+1:
		a.Audit.Changed(a.Caller, message, "change", "further ones, which are not listed")
	}
}

func (a *Auditor) features(request *kmsg.UpdateFeaturesRequest, response *kmsg.UpdateFeaturesResponse) {
	if request.ValidateOnly {
		return
	}
	codes := map[string]int16{} // before Kafka 4.0, each feature had its own outcome
	for _, r := range response.Results {
		codes[r.Feature] = r.ErrorCode
	}
	seen := map[string]bool{}
	for _, u := range slices.Backward(request.FeatureUpdates) { // the last entry for a feature wins
		if !seen[u.Feature] {
			seen[u.Feature] = true
			a.add(cmp.Or(response.ErrorCode, codes[u.Feature]), "feature changed", "feature", u.Feature,
				"from", a.Before.FeatureLevel(u.Feature), "to", u.MaxVersionLevel)
		}
	}
}
