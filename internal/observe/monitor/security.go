package monitor

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
)

var (
	logins = ofConnections.counter("tidemark_logins_total",
		"SASL authentications, `accepted` or `refused`, including re-authentication. Kafka: "+
			"successful-authentication-total, failed-authentication-total.", "listener", "result")
	openListeners = ofConnections.gauge("tidemark_open_listeners",
		"Listeners that other machines can use without SASL or a client certificate.")
	refusals = ofSecurity.counter("tidemark_refusals_total",
		"Operations that were not authorized. The audit log has the details.", "api")
	certificateExpiry = ofSecurity.gauge("tidemark_certificate_expiry_seconds",
		"Time until the first certificate in the chain of a listener expires; negative afterwards.", "listener")
	reloadRejected = ofSecurity.gauge("tidemark_certificate_reload_rejected",
		"1 while a listener keeps its previous keystore and truststore, because it cannot use the changed ones.", "listener")
	aclCount = ofSecurity.gauge("tidemark_acls",
		"ACLs in force, if there is an authorizer. Kafka: acls-total-count.")
	throttledRequests = ofSecurity.counter("tidemark_throttled_requests_total",
		"Requests that exceeded a quota.", "quota")
	throttleTime = ofSecurity.counter("tidemark_throttle_seconds_total",
		"Time that clients were throttled by a quota.", "quota")
	userThrottleTime = ofSecurity.counter("tidemark_user_throttle_seconds_total",
		"Time that a user was throttled, for the 20 most throttled users.", "user")
)

type securityMetrics struct {
	logins, refusals *prometheus.CounterVec
	openListeners    *prometheus.GaugeVec // a vector without labels, so that no series exists until the listeners open
}

func newSecurityMetrics(r prometheus.Registerer) securityMetrics {
	return securityMetrics{logins.newCounters(r), refusals.newCounters(r), openListeners.newGauges(r)}
}

// CountLogins returns the functions that count the successful and failed authentications on a listener.
func (m *Metrics) CountLogins(listener string) (accepted, refused func()) {
	return m.security.logins.WithLabelValues(labelValue(listener), "accepted").Inc,
		m.security.logins.WithLabelValues(labelValue(listener), "refused").Inc
}

// CountDenial counts an authorization failure.
func (m *Metrics) CountDenial(apiKey int16) {
	m.security.refusals.WithLabelValues(protocol.APIName(apiKey)).Inc()
}

// SetOpenListeners records how many listeners other machines can use without SASL or a client certificate.
func (m *Metrics) SetOpenListeners(n int) { m.security.openListeners.WithLabelValues().Set(float64(n)) }

// WatchCertificate adds the time that is left until the first certificate in the chain of a listener expires.
func (m *Metrics) WatchCertificate(listener string, expires func() time.Time) {
	m.watch(func(s *samples) { s.addInt(certificateExpiry, expires().Unix()-time.Now().Unix(), listener) })
}

// WatchRenewals adds whether the changed stores of each listener were rejected. failures returns the reason, or "".
func (m *Metrics) WatchRenewals(failures func() map[string]string) {
	m.watch(func(s *samples) {
		for listener, reason := range failures() {
			s.add(reloadRejected, oneIf(reason != ""), listener)
		}
	})
}

// WatchACLs adds the number of ACLs in force.
func (m *Metrics) WatchACLs(a *auth.Authorizer) {
	m.watch(func(s *samples) { s.add(aclCount, float64(a.NumACLs())) })
}

// WatchQuotas adds the metrics of throttling.
func (m *Metrics) WatchQuotas(quotas *quota.Manager) {
	m.watch(func(s *samples) {
		for k := range quota.Kinds {
			total := quotas.Total(k)
			s.add(throttledRequests, float64(total.Requests), k.String())
			s.add(throttleTime, total.Seconds, k.String())
		}
		for _, u := range quotas.MostThrottled() {
			s.add(userThrottleTime, u.Seconds, u.User)
		}
	})
}
