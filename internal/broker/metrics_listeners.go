package broker

import (
	"fmt"
	"time"

	"tidemark/internal/observe/monitor"
)

// CountLogins implements listeners.Metrics.
func (m *brokerMetrics) CountLogins(listener string) (accepted, refused func()) {
	const name = "tidemark_logins_total{listener=%s,result=%q}"
	return m.set.GetOrCreateCounter(fmt.Sprintf(name, monitor.Quote(listener), "accepted")).Inc,
		m.set.GetOrCreateCounter(fmt.Sprintf(name, monitor.Quote(listener), "refused")).Inc
}

// WatchCertificate implements listeners.Metrics.
func (m *brokerMetrics) WatchCertificate(listener string, expires func() time.Time) {
	m.set.NewGauge("tidemark_certificate_expiry_seconds{listener="+monitor.Quote(listener)+"}", func() float64 {
		return float64(expires().Unix() - time.Now().Unix())
	})
}

// SetOpenListeners implements listeners.Metrics.
func (m *brokerMetrics) SetOpenListeners(n int) {
	m.set.NewGauge("tidemark_open_listeners", func() float64 { return float64(n) })
}
