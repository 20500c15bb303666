package broker

import (
	"context"
	"path/filepath"
	"slices"

	"tidemark/internal/cluster/quorum"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/logdir"
)

// reconfigure passes the current configs to the parts that keep their own copy.
func (b *Broker) reconfigure() {
	c := b.config()
	b.dirs.Configure(logdir.Dynamic{
		RecoveryThreadsPerDataDir: int(c.NumRecoveryThreadsPerDataDir),
		ProducerIDExpirationMs:    c.ProducerIDExpiration.Milliseconds(),
		VerifyTransactions:        c.Transactions.VerifyPartitions,
		DeleteDelay:               c.LogSegmentDeleteDelay,
		Cordoned:                  cordonedPaths(c),
		MoveBytesPerSecond:        c.MoveBytesPerSecond,
	})
	if !b.ready.Load() {
		return // the remaining parts read the current configs when they start
	}
	b.listeners.Reconfigure()
	b.scheduler.Soon(func() {
		b.limitConnections()
		b.announceCordoned()
	})
}

func cordonedPaths(c *config.Broker) []string {
	var out []string
	for _, dir := range c.CordonedLogDirs {
		if path, err := filepath.Abs(dir); err == nil {
			out = append(out, path)
		}
	}
	return out
}

// cordonedIDs returns the ids of the log directories that take no new partitions. It returns nil if neither the config
// nor the metadata lists any.
func (b *Broker) cordonedIDs() []kafka.UUID {
	paths := cordonedPaths(b.config())
	self := b.quorum.Image().Broker(b.config().NodeID)
	if len(paths) == 0 && (self == nil || len(self.CordonedLogDirs) == 0) {
		return nil
	}
	ids := []kafka.UUID{}
	for _, d := range b.dirs.Directories() {
		if slices.Contains(paths, d.Path) {
			ids = append(ids, d.ID)
		}
	}
	slices.SortFunc(ids, kafka.UUID.Compare)
	return ids
}

// announceCordoned records in the metadata which log directories take no new partitions (KIP-1066).
func (b *Broker) announceCordoned() {
	if b.member != nil {
		b.member.beat.Raise()
		return
	}
	self := b.quorum.Image().Broker(b.config().NodeID)
	if self == nil || slices.Equal(self.CordonedLogDirs, b.cordonedIDs()) {
		return
	}
	if _, err := b.heartbeat(context.Background(), false); err != nil && !quorum.IsFailure(err) {
		b.log.Warn("cannot record the cordoned log directories in the metadata", "error", err)
	}
}

// limitConnections applies the connection limits from configs and quotas. Resolving host names takes time, so it reads
// the configs under the lock; otherwise a slow call could overwrite newer limits.
func (b *Broker) limitConnections() {
	b.limiting.Lock()
	defer b.limiting.Unlock()
	b.server.SetLimits(b.fds.ConnectionLimits(b.node.Load(), b.quorum.Image()))
}
