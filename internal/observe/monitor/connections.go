package monitor

import (
	"fmt"
	"time"

	"tidemark/internal/serve/server"
)

func (m *Metrics) ConnectionOpened(listener string) {
	m.set.GetOrCreateGauge(fmt.Sprintf("tidemark_connections{listener=%q}", listener), nil).Inc()
}

func (m *Metrics) ConnectionClosed(listener string, why server.CloseReason) {
	m.set.GetOrCreateGauge(fmt.Sprintf("tidemark_connections{listener=%q}", listener), nil).Dec()
	m.count("tidemark_connections_closed_total{listener=%q,reason=%q}", listener, why.String())
}

func (m *Metrics) ConnectionRefused(listener string) {
	m.count("tidemark_connections_refused_total{listener=%q}", listener)
}

// ConnectionDelayed counts the time for which connections were held up.
func (m *Metrics) ConnectionDelayed(listener string, wait time.Duration) {
	name := fmt.Sprintf("tidemark_connection_delay_seconds_total{listener=%q}", listener)
	m.set.GetOrCreateFloatCounter(name).Add(wait.Seconds())
}
