package admin

import (
	"sync/atomic"

	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/observe/why"
	"tidemark/internal/serve/incident"
)

// Controller gives the port access to a node's controller role.
type Controller struct {
	Status func() quorum.Status
	// Incidents returns the incidents of the controller listeners. It may be nil.
	Incidents func() []incident.Incident
	// HasBroker means that the node serves clients too.
	HasBroker bool
}

type watchedController struct {
	Controller
	wasReady atomic.Bool
}

// AttachController makes /ready and /why report on the quorum, even during startup and shutdown.
func (p *Port) AttachController(c Controller) { p.controller.Store(&watchedController{Controller: c}) }

// quorumStatus returns nil unless the node is a controller that others can join.
func (p *Port) quorumStatus() *quorum.Status {
	if c := p.controller.Load(); c != nil {
		return new(c.Status())
	}
	return nil
}

// notReadyReason returns why the quorum keeps an otherwise started node from being ready, or "".
//
// A rolling restart stops the next voter once this one is ready, so by then it must have joined the quorum and be in
// contact with the active controller. On a combined node, this applies only until it is first ready: its broker keeps
// working without a quorum, and a quorum outage would otherwise make a load balancer drop all brokers at once. A node
// that is not a voter, or whose quorum is run by Kafka, does not wait to join.
func (c *watchedController) notReadyReason(s *quorum.Status) string {
	switch {
	case c.HasBroker && c.wasReady.Load():
		return ""
	case s.VoterState == quorum.NoVote, s.VoterState == quorum.CatchingUp, s.VoterState == quorum.DiskFull:
		return "this voter has not joined the quorum"
	case s.Leader < 0:
		return "no controller is active"
	}
	c.wasReady.Store(true)
	return ""
}

// quorumLines returns the quorum findings of "tidemark why". They contain no hosts or topics, so they need no token.
func quorumLines(s *quorum.Status) (lines []string) {
	if s == nil {
		return nil
	}
	report := why.DiagnoseQuorum(*s, why.Question{})
	if report.Quorum != "" {
		lines = append(lines, report.Quorum)
	}
	for _, f := range report.Findings {
		lines = append(lines, f.Sentence+" "+f.Advice)
	}
	return lines
}
