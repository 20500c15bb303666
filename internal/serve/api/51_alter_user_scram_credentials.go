package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
)

// AlterUserScramCredentials (51).
//
// v0: KIP-554.

// A credential that the nodes use cannot be deleted. The broker that receives the request protects its own users, and
// the active controller protects those of all nodes that are connected to it. If the brokers have different
// inter-broker users that they do not use for the controllers, another broker can delete one.

func (a *API) alterUserScramCredentials(c *call, request *kmsg.AlterUserSCRAMCredentialsRequest) kmsg.Response {
	alter := scramChanges(request)
	err := error(kerr.ClusterAuthorizationFailed)
	var result controller.AlterScramResult
	if a.allowed(c, auth.Alter, auth.Cluster) {
		err = a.checkKeepsNodeUsers(alter)
	}
	if err == nil {
		result, err = quorum.Ask[controller.AlterScramResult](c.ctx, a.Metadata, alter, c.caller.Principal)
	}
	if err != nil {
		result = everyUser(alter)
	}
	response := newResponse[*kmsg.AlterUserSCRAMCredentialsResponse](request)
	for _, u := range result.Users {
		out := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		out.User = u.User
		out.ErrorCode, out.ErrorMessage = a.itemError(c, u.Err, err)
		response.Results = append(response.Results, out)
	}
	return response
}

// checkKeepsNodeUsers rejects the deletion of a credential with which nodes authenticate to each other. The deletion
// would close the connections that are needed to create the user again.
func (a *API) checkKeepsNodeUsers(alter controller.AlterUserScramCredentials) error {
	for _, x := range alter.Deletions {
		if a.IsNodeUser != nil && a.IsNodeUser(x.User, x.Mechanism) {
			return kafka.Reject(kerr.InvalidRequest, "Nodes of this cluster authenticate as the user "+x.User+
				". Change their sasl.jaas.config to another user and restart them before you delete it.")
		}
	}
	return nil
}

func scramChanges(request *kmsg.AlterUserSCRAMCredentialsRequest) controller.AlterUserScramCredentials {
	var alter controller.AlterUserScramCredentials
	for _, x := range request.Deletions {
		alter.Deletions = append(alter.Deletions, controller.ScramDeletion{User: x.Name, Mechanism: x.Mechanism})
	}
	for _, x := range request.Upsertions {
		alter.Upsertions = append(alter.Upsertions, controller.ScramUpsertion{User: x.Name, Mechanism: x.Mechanism,
			Iterations: x.Iterations, Salt: x.Salt, SaltedPassword: x.SaltedPassword})
	}
	return alter
}

// everyUser lists each user of a rejected command once.
func everyUser(alter controller.AlterUserScramCredentials) (all controller.AlterScramResult) {
	seen := map[string]bool{}
	add := func(user string) {
		if !seen[user] {
			seen[user] = true
			all.Users = append(all.Users, controller.AlteredScram{User: user})
		}
	}
	for _, x := range alter.Deletions {
		add(x.User)
	}
	for _, x := range alter.Upsertions {
		add(x.User)
	}
	return all
}
