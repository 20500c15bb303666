package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/security/auth"
)

// ListGroups (16).
//
// v1: throttle time. v3: flexible. v4: returns and filters by state (KIP-518). v5: the same for types (KIP-848).

func (a *API) listGroups(c *call, request *kmsg.ListGroupsRequest) kmsg.Response {
	response := newResponse[*kmsg.ListGroupsResponse](request)
	mayListAll := a.allowedQuietly(c, auth.Describe, auth.Cluster)
	filter := group.Filter{States: request.StatesFilter, Kinds: request.TypesFilter}
	listed, err := awaitList(a, c, func(done func([]group.Listed, error)) { a.Groups.List(filter, done) })
	response.ErrorCode = a.reportError(c, err)
	slices.SortFunc(listed, func(a, b group.Listed) int { return strings.Compare(a.ID, b.ID) })
	response.Groups = slices.Grow(response.Groups, len(listed))
	for _, l := range listed {
		if !mayListAll && !a.allowedQuietly(c, auth.Describe, auth.Group(l.ID)) {
			continue
		}
		out := kmsg.NewListGroupsResponseGroup()
		out.Group, out.ProtocolType, out.GroupState, out.GroupType = l.ID, l.ProtocolType, l.State, l.Kind
		response.Groups = append(response.Groups, out)
	}
	return response
}
