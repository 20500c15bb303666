package broker

import (
	"time"

	"tidemark/internal/coordinator"
	"tidemark/internal/metadata"
	"tidemark/internal/replica"
	"tidemark/record"
)

// makeShareState creates the share coordinator, and the store through which this broker reaches all share coordinators.
// routes is nil on a single node.
func (b *Broker) makeShareState(routes *coordinator.Routes) {
	c := b.config().ShareCoordinator
	o := coordinator.SharesOptions{Image: b.shown().Image, Clock: time.Now, Timer: replica.RealTimer,
		UpdatesPerSnapshot: int(c.UpdatesPerSnapshot), WriteTimeout: c.WriteTimeout,
		LoadBytes: int(c.LoadBufferSizeBytes), Codec: record.Codec(c.Codec), Logger: b.loggers.logger(coordinatorLogger)}
	switch {
	case b.standby(): // its groups are not those of the cluster
		o.InMemory, routes = true, nil
	case b.readOnly():
		o.InMemory = b.quorum.Image().Topic(coordinator.ShareStateTopic) == nil
	default:
		o.SnapshotEvery, o.PruneEvery = c.ColdSnapshotInterval, c.PruneInterval
	}
	b.shares = coordinator.NewShares(o)
	b.shareStore = coordinator.NewShareStore(b.shares, routes)
}

// notifyShareState lets the share coordinator remove the state of deleted topics.
func (b *Broker) notifyShareState(d *metadata.Delta) {
	var deleted []metadata.UUID
	for _, change := range d.Topics() {
		if change.After == nil {
			deleted = append(deleted, change.Before.ID)
		}
	}
	if len(deleted) > 0 {
		b.shares.TopicsDeleted(deleted)
	}
}
