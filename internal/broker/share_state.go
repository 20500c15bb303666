package broker

import (
	"time"

	"tidemark/internal/broker/loggers"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/record"
)

// makeShareState creates the share coordinator, and the store through which this broker reaches all share coordinators.
// routes is nil on a single node.
func (b *Broker) makeShareState(routes *coordinator.Routes) {
	c := b.config().ShareCoordinator
	o := coordinator.SharesOptions{Image: b.shown().Image, Clock: time.Now, Timer: replica.RealTimer,
		UpdatesPerSnapshot: int(c.UpdatesPerSnapshot), WriteTimeout: c.WriteTimeout,
		LoadBytes: int(c.LoadBufferSizeBytes), Codec: record.Codec(c.Codec), Logger: b.loggers.Logger(loggers.Coordinator)}
	o.Loaded = b.metrics.LoadTimer("share")
	switch {
	case b.standby(): // its groups are not those of the cluster
		o.InMemory, routes = true, nil
	case b.readOnly():
		o.InitializeOnRead, o.IgnoreLeaderEpochs = true, true
		o.InMemory = b.quorum.Image().Topic(kafka.ShareStateTopic) == nil
	default:
		o.SnapshotEvery, o.PruneEvery = c.ColdSnapshotInterval, c.PruneInterval
	}
	b.shares = coordinator.NewShares(o)
	b.shareStore = coordinator.NewShareStore(b.shares, routes)
	b.metrics.WatchShareState(b.shares, b.shareStore)
}

// notifyShareState lets the share coordinator remove the state of deleted topics.
func (b *Broker) notifyShareState(d *metadata.Delta) {
	deleted := map[kafka.UUID]bool{}
	for _, change := range d.Topics() {
		if change.After == nil {
			deleted[change.Before.ID] = true
		}
	}
	if len(deleted) > 0 {
		b.shares.TopicsDeleted(deleted)
	}
}
