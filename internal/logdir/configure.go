package logdir

import (
	"slices"
	"time"
)

// Dynamic holds the settings that can change while the broker runs.
type Dynamic struct {
	RecoveryThreadsPerDataDir int           // num.recovery.threads.per.data.dir
	ProducerIDExpirationMs    int64         // producer.id.expiration.ms
	VerifyTransactions        bool          // transaction.partition.verification.enable
	DeleteDelay               time.Duration // log.segment.delete.delay.ms
	Cordoned                  []string      // cordoned.log.dirs: get new partitions only as a last resort
}

// Configure applies the settings to existing and future logs.
func (s *Set) Configure(d Dynamic) {
	s.mu.Lock()
	c := &s.opts.Settings
	same := c.ProducerIDExpirationMs == d.ProducerIDExpirationMs && c.VerifyTransactions == d.VerifyTransactions
	c.RecoveryThreadsPerDataDir, c.DeleteDelay = d.RecoveryThreadsPerDataDir, d.DeleteDelay
	c.ProducerIDExpirationMs, c.VerifyTransactions = d.ProducerIDExpirationMs, d.VerifyTransactions
	s.cordoned = slices.Clone(d.Cordoned)
	s.mu.Unlock()
	if same {
		return
	}
	for _, dir := range s.all() {
		for _, log := range s.online(dir) {
			log.ConfigureProducers(d.ProducerIDExpirationMs, d.VerifyTransactions)
		}
	}
}

func (s *Set) settings() Settings {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.opts.Settings
}
