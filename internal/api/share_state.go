package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/sharestate"
)

// shareVersionFeature enables share groups in a cluster.
const shareVersionFeature = "share.version"

// shareGroups reports whether share groups are served.
func (a *API) shareGroups() bool { return a.Metadata.Image().FeatureLevel(shareVersionFeature) >= 1 }

// shareStateCodes maps the refusals of the share coordinator to Kafka's error codes; see codes.
var shareStateCodes = []errorCode{
	{sharestate.ErrFencedLeaderEpoch, kerr.FencedLeaderEpoch.Code},
	{sharestate.ErrFencedStateEpoch, kerr.FencedStateEpoch.Code},
	{sharestate.ErrUnknownPartition, kerr.UnknownTopicOrPartition.Code},
	{sharestate.ErrInvalid, kerr.InvalidRequest.Code},
}

// createShareTopic begins to create __share_group_state.
func (a *API) createShareTopic() { a.createAutomatic([]string{shareTopic}, creator{}, nil) }
