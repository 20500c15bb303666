package broker

import (
	"time"

	"tidemark/internal/security/quota"
)

// makeQuotas creates the manager of client quotas and registers its metrics.
func (b *Broker) makeQuotas() {
	c := b.config()
	b.quotas = quota.NewManager(quota.Options{Clock: time.Now,
		Windows:         quota.Windows{Num: int(c.QuotaWindows), Size: c.QuotaWindow},
		MutationWindows: quota.Windows{Num: int(c.ControllerQuotaWindows), Size: c.ControllerQuotaWindow}})
	b.metrics.WatchQuotas(b.quotas)
}
