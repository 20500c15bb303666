package coordinator

import "tidemark/internal/coordinators/group"

// StreamsHeartbeat handles a heartbeat of a streams group; see group.Machine.StreamsHeartbeat. Other errors: those of
// group.StreamsHeartbeat.Check.
func (g *Groups) StreamsHeartbeat(r *group.StreamsHeartbeat, done func(group.StreamsAnswer, error)) {
	var answer group.StreamsAnswer
	refused := r.Check()
	if refused != nil {
		done(answer, refused)
		return
	}
	g.command(r.Group, func(m *group.Machine) (w *group.Write) {
		answer, w, refused = m.StreamsHeartbeat(r)
		return w
	}, func(err error) { done(answer, first(err, refused)) })
}

// DescribeStreams describes a streams group; see group.Machine.DescribeStreams. Other errors: group.ErrInvalidGroupID.
func (g *Groups) DescribeStreams(id string, done func(group.StreamsDescription, error)) {
	var d group.StreamsDescription
	if id == "" {
		done(d, group.ErrInvalidGroupID)
		return
	}
	var refused error
	g.command(id, func(m *group.Machine) *group.Write {
		d, refused = m.DescribeStreams(id)
		return nil
	}, func(err error) { done(d, first(err, refused)) })
}
