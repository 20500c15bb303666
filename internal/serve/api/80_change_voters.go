package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
)

// AddRaftVoter (80) and RemoveRaftVoter (81), KIP-853.

func (a *API) changeVoters(c *call, request kmsg.Request) kmsg.Response {
	if !a.allowed(c, auth.Alter, auth.Cluster) {
		return a.refuseWhole(c, request, kerr.ClusterAuthorizationFailed)
	}
	return a.refuseWhole(c, request, kafka.Refuse(kerr.UnsupportedVersion,
		"Changing the voters is not supported: a Tidemark controller is the only voter of its quorum."))
}
