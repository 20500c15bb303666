package api

import (
	"errors"
	"net/netip"
	"slices"
	"strings"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
	"tidemark/internal/serve/incident"
)

// Incidents returns the recent incidents, except those that a change of ACLs or quotas has resolved.
func (a *API) Incidents() []incident.Incident {
	return slices.DeleteFunc(a.incidents.Recent(a.Clock()), func(in incident.Incident) bool {
		switch in.Kind {
		case incident.Denied:
			caller := auth.Context{Principal: in.Principal, Client: netip.AddrPortFrom(in.Host, 0)}
			return a.Authorizer.Operations(&caller, in.Resource)&(1<<in.Operation) != 0
		case incident.Throttled:
			return !a.Quotas.Account(in.Quota, quota.Client{User: in.Principal.Name, ID: in.ClientID}).Limited()
		}
		return false
	})
}

func (c *call) subject(kind incident.Kind, r auth.Resource) incident.Subject {
	return incident.Subject{Kind: kind, Principal: c.caller.Principal, ClientID: c.caller.ClientID,
		Host: c.caller.Client.Addr().Unmap(), Resource: r}
}

// noteDenied records a refusal if it is of a kind that stops a consumer.
func (a *API) noteDenied(c *call, op auth.Operation, r auth.Resource) {
	if (op == auth.Read || op == auth.Describe) && (r.Type == auth.TopicType || r.Type == auth.GroupType) {
		s := c.subject(incident.Denied, r)
		s.Operation = op
		a.incidents.Add(s, 0, 0, a.Clock())
	}
}

func (c *call) noteThrottled() {
	if m := c.meter; m.throttle > 0 {
		s := c.subject(incident.Throttled, auth.Resource{})
		s.Quota = m.cause
		m.incidents.Add(s, 0, m.throttle, m.clock())
	}
}

// noteOversized records that the first batch of an answer exceeds the limit for its partition.
func (a *API) noteOversized(c *call, w *wanted) {
	kind := incident.Oversized
	switch {
	case w.partition == nil:
		return
	case w.truncated:
		kind = incident.Truncated
	}
	s := c.subject(kind, auth.Topic(w.partition.Topic))
	s.Partition, s.LimitBytes = w.in.Index, w.in.MaxBytes
	a.incidents.Add(s, w.in.FetchOffset, 0, a.Clock())
}

// noteJoin records a join that failed because of its assignors.
func (a *API) noteJoin(c *call, r *group.JoinRequest, err error) {
	if !errors.Is(err, group.ErrInconsistentProtocol) {
		return
	}
	var names []string
	for _, p := range r.Protocols {
		names = append(names, p.Name)
	}
	a.noteAssignors(c, incident.NoAssignor, r.Group, strings.Join(names, ", "))
}

func (a *API) noteAssignors(c *call, kind incident.Kind, groupID, assignors string) {
	s := c.subject(kind, auth.Group(groupID))
	s.Assignors = assignors
	a.incidents.Add(s, 0, 0, a.Clock())
}
