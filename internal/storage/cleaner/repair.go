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
	err = c.runRepair(ctx, tp, log, func(ctx context.Context, markDirty func() error) error {
		repaired, err = log.Repair(ctx, sources, markDirty)
		return err
	})
	return repaired, err
}

// AcceptLoss runs [commitlog.Log.AcceptLoss] in the same way as [Cleaner.Repair].
func (c *Cleaner) AcceptLoss(ctx context.Context, tp kafka.TopicPartition, log *commitlog.Log,
	sources []commitlog.RepairSource, consent commitlog.LossConsent) (report *commitlog.LossReport, err error) {
	err = c.runRepair(ctx, tp, log, func(ctx context.Context, markDirty func() error) error {
		report, err = log.AcceptLoss(ctx, sources, consent, markDirty)
		return err
	})
	return report, err
}

// runRepair waits for any other repair of the partition, which Pause would cancel.
func (c *Cleaner) runRepair(ctx context.Context, tp kafka.TopicPartition, log *commitlog.Log,
	repair func(ctx context.Context, markDirty func() error) error) error {
	done := make(chan struct{})
	defer close(done)
	for {
		other, running := c.repairs.LoadOrStore(tp, done)
		if !running {
			break
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer c.repairs.Delete(tp)
	defer c.Pause(tp)()
	c.mu.Lock()
	ctx, end := c.reserve(ctx, tp)
	delete(c.skipped, tp)
	c.mu.Unlock()
	defer end()
	return repair(ctx, func() error {
		log.NoteExpiry(commitlog.ExpiryBounds{Unknown: log.EndOffset()})
		for _, p := range c.o.Logs() {
			if p.Log == log {
				return c.EditCheckpoint(p.Dir, func(all checkpoint.Offsets) { delete(all, tp) })
			}
		}
		return commitlog.ErrClosed
	})
}
