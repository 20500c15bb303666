package monitor

import "tidemark/internal/cluster/health"

var (
	nodeUnhealthy = ofBroker.gauge("tidemark_unhealthy",
		"1 for the reason why this node cannot serve: `hung_disk`, `slow_disk`, `full_disk`, `unreachable` for its "+
			"followers, or `cut_off` from the active controller.", "cause")
	steppedAside = ofBroker.gauge("tidemark_stepped_aside",
		"1 from when an unhealthy broker hands its partitions to other brokers until it returns.")
	stepAsides = ofBroker.counter("tidemark_step_asides_total",
		"Times that this broker has stepped aside.")
)

func (m *Metrics) readHealth(s *samples) {
	status := m.o.Verdict.Status()
	for _, p := range health.Problems {
		s.add(nodeUnhealthy, oneIf(status.Problem == p && !status.Recovering), string(p))
	}
	s.add(steppedAside, oneIf(status.Aside))
	s.addInt(stepAsides, status.StepAsides)
}
