package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/security/auth"
)

// AlterUserScramCredentials (51).
//
// v0: KIP-554.

func (a *API) alterUserScramCredentials(c *call, request *kmsg.AlterUserSCRAMCredentialsRequest) kmsg.Response {
	alter := scramChanges(request)
	err := error(kerr.ClusterAuthorizationFailed)
	var result controller.AlterScramResult
	if a.allowed(c, auth.Alter, auth.Cluster) {
		result, err = quorum.Ask[controller.AlterScramResult](c.ctx, a.Metadata, alter, c.caller.Principal)
		a.auditCredentials(c, alter, result)
	}
	if err != nil {
		result = everyUser(alter)
	}
	response := answerTo[*kmsg.AlterUserSCRAMCredentialsResponse](request)
	for _, u := range result.Users {
		out := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		out.User = u.User
		out.ErrorCode, out.ErrorMessage = a.outcome(c, u.Err, err)
		response.Results = append(response.Results, out)
	}
	return response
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

// auditCredentials writes the changes that the controller accepted to the audit log.
func (a *API) auditCredentials(c *call, alter controller.AlterUserScramCredentials, r controller.AlterScramResult) {
	changed := map[string]bool{}
	for _, u := range r.Users {
		changed[u.User] = u.Err == nil
	}
	names := map[int8]string{controller.ScramSHA256: "SCRAM-SHA-256", controller.ScramSHA512: "SCRAM-SHA-512"}
	for _, x := range alter.Deletions {
		if changed[x.User] {
			a.Audit.Changed(&c.caller, "credential deleted", "user", x.User, "mechanism", names[x.Mechanism])
		}
	}
	for _, x := range alter.Upsertions {
		if changed[x.User] {
			a.Audit.Changed(&c.caller, "credential set", "user", x.User, "mechanism", names[x.Mechanism])
		}
	}
}

// everyUser lists each user of a refused command once.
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
