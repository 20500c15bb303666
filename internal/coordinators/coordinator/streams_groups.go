package coordinator

import (
	"cmp"

	"tidemark/internal/coordinators/group"
)

// StreamsHeartbeat handles a heartbeat of a streams group; see group.StateMachine.StreamsHeartbeat. It first validates
// the request with group.StreamsHeartbeat.Check.
func (g *Groups) StreamsHeartbeat(r *group.StreamsHeartbeat, done func(group.StreamsResponse, error)) {
	var result group.StreamsResponse
	rejected := r.Check()
	if rejected != nil {
		done(result, rejected)
		return
	}
	g.command(r.Group, func(m *group.StateMachine) (w *group.Write) {
		result, w, rejected = m.StreamsHeartbeat(r)
		return w
	}, func(err error) { done(result, cmp.Or(err, rejected)) })
}

// DescribeStreams describes a streams group; see group.StateMachine.DescribeStreams. It can also fail with
// group.ErrInvalidGroupID.
func (g *Groups) DescribeStreams(id string, done func(group.StreamsDescription, error)) {
	if id == "" {
		done(group.StreamsDescription{}, group.ErrInvalidGroupID)
		return
	}
	readGroup(g, id, (*group.StateMachine).DescribeStreams, done)
}
