package broker

import (
	"fmt"
	"io"
	"time"

	"tidemark/internal/observe/monitor"
	"tidemark/internal/security/quota"
)

// makeQuotas creates the manager of client quotas and registers its metrics.
func (b *Broker) makeQuotas() {
	c := b.config()
	b.quotas = quota.NewManager(quota.Options{Clock: time.Now,
		Windows:         quota.Windows{Num: int(c.QuotaWindows), Size: c.QuotaWindow},
		MutationWindows: quota.Windows{Num: int(c.ControllerQuotaWindows), Size: c.ControllerQuotaWindow}})
	for kind := range quota.Kinds {
		label := fmt.Sprintf("{quota=%q}", kind)
		b.metrics.set.NewGauge("tidemark_throttled_requests_total"+label,
			func() float64 { return float64(b.quotas.Total(kind).Requests) })
		b.metrics.set.NewGauge("tidemark_throttle_seconds_total"+label,
			func() float64 { return b.quotas.Total(kind).Seconds })
	}
	b.metrics.set.RegisterMetricsWriter(func(w io.Writer) {
		for _, u := range b.quotas.MostThrottled() {
			fmt.Fprintf(w, "tidemark_user_throttle_seconds_total{user=%s} %g\n", monitor.Quote(u.User), u.Seconds)
		}
	})
}
