package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// auditForwarded logs the changes of ACLs, users and tokens that the controller has accepted. The controller logs its
// own refusals. before is the image from before the request, which still has a token that the request ended.
func (a *API) auditForwarded(c *call, request kmsg.Request, response kmsg.Response, before *metadata.Image) {
	switch out := response.(type) {
	case *kmsg.CreateACLsResponse:
		create, _ := aclCreations(request.(*kmsg.CreateACLsRequest)) // the controller has parsed it
		for i := range min(len(create.ACLs), len(out.Results)) {
			if out.Results[i].ErrorCode == none {
				a.logCreatedACLs(c, create.ACLs[i:i+1])
			}
		}
	case *kmsg.DeleteACLsResponse:
		for _, result := range out.Results {
			a.auditDeletedACLs(c, result.MatchingACLs)
		}
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		var result controller.AlterScramResult
		for _, r := range out.Results {
			result.Users = append(result.Users, controller.AlteredScram{User: r.User, Err: quorum.RemoteError(r.ErrorCode, nil)})
		}
		a.auditCredentials(c, scramChanges(request.(*kmsg.AlterUserSCRAMCredentialsRequest)), result)
	case *kmsg.CreateDelegationTokenResponse:
		a.auditToken(c, out.ErrorCode, "created", "token", out.TokenID, "owner", out.PrincipalType+":"+out.PrincipalName)
	case *kmsg.RenewDelegationTokenResponse:
		id := controller.TokenWithHMAC(before, a.Node().Tokens().Secret, request.(*kmsg.RenewDelegationTokenRequest).HMAC)
		a.auditToken(c, out.ErrorCode, "renewed", "token", id, "expiry_ms", out.ExpiryTimestamp)
	case *kmsg.ExpireDelegationTokenResponse:
		id := controller.TokenWithHMAC(before, a.Node().Tokens().Secret, request.(*kmsg.ExpireDelegationTokenRequest).HMAC)
		a.auditToken(c, out.ErrorCode, "expired", "token", id, "expiry_ms", out.ExpiryTimestamp)
	}
}

func (a *API) auditDeletedACLs(c *call, matched []kmsg.DeleteACLsResponseResultMatchingACL) {
	for _, m := range matched {
		acl := auth.ACL{
			Pattern: auth.Pattern{Type: auth.ResourceType(m.ResourceType), Name: m.ResourceName,
				PatternType: auth.PatternType(m.ResourcePatternType)},
			Entry: auth.Entry{Principal: m.Principal, Host: m.Host, Operation: auth.Operation(m.Operation),
				Permission: auth.Permission(m.PermissionType)}}
		if m.ErrorCode == none {
			a.Audit.Changed(&c.caller, "ACL deleted", "acl", acl.String())
		}
	}
}

func (a *API) auditToken(c *call, code int16, event string, attrs ...any) {
	if code == none {
		a.Audit.Changed(&c.caller, "delegation token "+event, attrs...)
	}
}
