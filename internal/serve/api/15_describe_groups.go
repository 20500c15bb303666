package api

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/security/auth"
)

// DescribeGroups (15).
//
// v1: throttle time. v3: authorized operations (KIP-430). v4: instance ids (KIP-345). v5: flexible.
// v6: GROUP_ID_NOT_FOUND with a message (KIP-1043).

const notFoundInDescribe = 6

func (a *API) describeGroups(c *call, request *kmsg.DescribeGroupsRequest) kmsg.Response {
	response := newResponse[*kmsg.DescribeGroupsResponse](request)
	describe := func(id string, done func(kmsg.DescribeGroupsResponseGroup)) {
		set := func(d group.Description, err error) {
			out := a.describedGroup(c, id, d, err)
			if out.ErrorCode == none && request.IncludeAuthorizedOperations {
				out.AuthorizedOperations = a.authorizedOperations(c, auth.Group(id))
			}
			done(out)
		}
		if !a.allowed(c, auth.Describe, auth.Group(id)) {
			set(group.Description{}, kerr.GroupAuthorizationFailed)
			return
		}
		a.Groups.Describe(id, set)
	}
	response.Groups = queryEach(a, c, request.Groups, itself, describe)
	return response
}

func (a *API) describedGroup(c *call, id string, d group.Description, err error) kmsg.DescribeGroupsResponseGroup {
	out := kmsg.NewDescribeGroupsResponseGroup()
	out.Group = id
	switch {
	case errors.Is(err, group.ErrNotFound):
		out.State = group.Dead.String()
		if c.version() >= notFoundInDescribe {
			out.ErrorCode, out.ErrorMessage = a.reportError(c, err), kmsg.StringPtr(err.Error())
		}
		return out
	case err != nil:
		out.ErrorCode = a.reportError(c, err)
		return out
	}
	out.State, out.ProtocolType, out.Protocol = d.State.String(), d.ProtocolType, d.Protocol
	out.Members = slices.Grow(out.Members, len(d.Members))
	for _, m := range d.Members {
		member := kmsg.NewDescribeGroupsResponseGroupMember()
		member.MemberID, member.InstanceID = m.ID, m.InstanceID
		member.ClientID, member.ClientHost = m.ClientID, m.ClientHost
		member.ProtocolMetadata, member.MemberAssignment = m.Metadata, m.Assignment
		out.Members = append(out.Members, member)
	}
	return out
}
