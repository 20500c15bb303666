package cleaner

import (
	"context"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/commitlog"
)

// Repair runs [commitlog.Log.Repair] in place of a round, whatever the cleanup policy. [Cleaner.Pause] cancels it like
// a round, but it may start while the partition is paused, because a move between disks waits for it.
func (c *Cleaner) Repair(
	ctx context.Context, tp kafka.TopicPartition, log *commitlog.Log, sources []commitlog.RepairSource,
) (repaired int, err error) {
	defer c.Pause(tp)()
	c.mu.Lock()
	ctx, end := c.reserve(ctx, tp)
	delete(c.skipped, tp)
	c.mu.Unlock()
	defer end()
	return log.Repair(ctx, sources, func() error {
		log.NoteExpiry(commitlog.ExpiryBounds{Unknown: log.EndOffset()})
		for _, p := range c.o.Logs() {
			if p.Log == log {
				return c.EditCheckpoint(p.Dir, func(all checkpoint.Offsets) { delete(all, tp) })
			}
		}
		return commitlog.ErrClosed
	})
}
