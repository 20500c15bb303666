package broker

import (
	"time"

	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/share/sharefetch"
	"tidemark/internal/kafka/metadata"
)

// makeShareFetches creates the manager of share sessions and share partitions.
func (b *Broker) makeShareFetches() {
	b.shareFetches = sharefetch.NewManager(sharefetch.Options{Store: b.shareStore, Config: b.shareDelivery,
		MaxSessions: b.node.Load().MaxShareSessions(), MaxBytes: budget.SessionBytes(b.config()),
		Clock: time.Now, Timer: replica.RealTimer, Logger: b.loggers.Logger(loggers.API)})
	b.metrics.WatchShareFetches(b.shareFetches)
}

// shareDelivery returns the settings by which one share group gets its records, with the broker's as defaults.
func (b *Broker) shareDelivery(id string) config.ShareDelivery {
	own := b.quorum.Image().Config(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: id})
	return b.node.Load().ShareDelivery(own.Get)
}
