package monitor

import (
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
)

// CountLogins returns the functions that count the logins of a listener.
func (m *Metrics) CountLogins(listener string) (accepted, refused func()) {
	const name = "tidemark_logins_total{listener=%s,result=%q}"
	return m.set.GetOrCreateCounter(fmt.Sprintf(name, quote(listener), "accepted")).Inc,
		m.set.GetOrCreateCounter(fmt.Sprintf(name, quote(listener), "refused")).Inc
}

// SetOpenListeners notes how many listeners other machines can use without a login or a client certificate.
func (m *Metrics) SetOpenListeners(n int) {
	m.set.GetOrCreateGauge("tidemark_open_listeners", nil).Set(float64(n))
}

// WatchCertificate adds the time that is left until the first certificate in the chain of a listener expires.
func (m *Metrics) WatchCertificate(listener string, expires func() time.Time) {
	m.set.NewGauge("tidemark_certificate_expiry_seconds{listener="+quote(listener)+"}", func() float64 {
		return float64(expires().Unix() - time.Now().Unix())
	})
}

// CountRefusal counts a check of access that was refused.
func (m *Metrics) CountRefusal(apiKey int16) {
	m.count("tidemark_refusals_total{api=%q}", kmsg.NameForKey(apiKey))
}

// WatchACLs adds the number of ACLs in force.
func (m *Metrics) WatchACLs(a *auth.Authorizer) {
	m.set.NewGauge("tidemark_acls", func() float64 { return float64(a.NumACLs()) })
}

// WatchQuotas adds the metrics of throttling.
func (m *Metrics) WatchQuotas(quotas *quota.Manager) {
	for kind := range quota.Kinds {
		label := fmt.Sprintf("{quota=%q}", kind)
		m.set.NewGauge("tidemark_throttled_requests_total"+label,
			func() float64 { return float64(quotas.Total(kind).Requests) })
		m.set.NewGauge("tidemark_throttle_seconds_total"+label,
			func() float64 { return quotas.Total(kind).Seconds })
	}
	m.set.RegisterMetricsWriter(func(w io.Writer) {
		for _, u := range quotas.MostThrottled() {
			fmt.Fprintf(w, "tidemark_user_throttle_seconds_total{user=%s} %g\n", quote(u.User), u.Seconds)
		}
	})
}
