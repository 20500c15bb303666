package broker

import (
	"time"

	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/coordinators/share/sharefetch"
	"tidemark/internal/kafka/metadata"
)

// makeShareFetches creates the manager of share sessions and share partitions.
func (b *Broker) makeShareFetches() {
	b.shareFetches = sharefetch.NewManager(sharefetch.Options{Store: b.shareStore, Config: b.shareDelivery,
		MaxSessions: b.node.Load().MaxShareSessions(), MaxBytes: budget.SessionBytes(b.config()),
		Clock: time.Now, Timer: replica.RealTimer, Logger: b.loggers.Logger(loggers.API)})
	m := b.shareFetches
	b.metrics.watch(map[string]func() int64{
		"tidemark_share_sessions":                               func() int64 { return int64(m.Census().Sessions) },
		"tidemark_share_loaded_partitions":                      func() int64 { return int64(m.Census().Partitions) },
		"tidemark_share_waiting_fetches":                        func() int64 { return int64(m.Census().Waiting) },
		"tidemark_share_acquired_total":                         m.Counts.Acquired.Load,
		"tidemark_share_expired_locks_total":                    m.Counts.Expired.Load,
		`tidemark_share_acknowledgements_total{type="accept"}`:  m.Counts.Verdicts[share.Accept].Load,
		`tidemark_share_acknowledgements_total{type="release"}`: m.Counts.Verdicts[share.Release].Load,
		`tidemark_share_acknowledgements_total{type="reject"}`:  m.Counts.Verdicts[share.Reject].Load,
		`tidemark_share_acknowledgements_total{type="renew"}`:   m.Counts.Verdicts[share.Renew].Load,
	})
}

// shareDelivery returns the settings by which one share group gets its records, with the broker's as defaults.
func (b *Broker) shareDelivery(id string) config.ShareDelivery {
	own := b.quorum.Image().Config(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: id})
	return b.node.Load().ShareDelivery(own.Get)
}
