package cleaner

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
)

// Pass compacts the dirtiest eligible log and then applies retention to all compacted logs. It reports whether it
// completed a round, that is, the compaction of one log.
func (c *Cleaner) Pass(ctx context.Context) (cleaned bool) {
	c.metrics.lastPassMs.Store(c.o.Clock().UnixMilli())
	if p, job, end := c.choose(ctx); p != nil {
		cleaned = c.clean(job, p)
		end()
	}
	c.ApplyRetention(ctx)
	return cleaned
}

// choose measures all logs and reserves the eligible one with the highest dirty ratio. Ties are broken by name. It
// returns the plan, the context for the round, and a function that ends the reservation. The plan is nil if no log is
// due.
func (c *Cleaner) choose(ctx context.Context) (*plan, context.Context, func()) {
	var wanted []*plan
	dirtiest := 0.0
	delay := int64(0)
	for _, part := range c.compactedLogs() {
		if c.isUncleanable(part.Name) {
			continue
		}
		p := c.plan(part)
		if p == nil {
			continue
		}
		if p.cleanBytes+p.dirtyBytes > 0 {
			dirtiest = max(dirtiest, p.ratio())
		}
		delay = max(delay, p.delayMs)
		if p.wanted() {
			wanted = append(wanted, p)
		} else {
			p.release()
		}
	}
	c.metrics.recordPass(dirtiest, delay, len(wanted))
	slices.SortFunc(wanted, func(a, b *plan) int {
		return cmp.Or(cmp.Compare(b.ratio(), a.ratio()), cmp.Compare(a.Name.Topic, b.Name.Topic),
			cmp.Compare(a.Name.Partition, b.Name.Partition))
	})
	for i, p := range wanted {
		ctx, end, ok := c.begin(ctx, p.Name)
		if !ok {
			p.release()
			continue
		}
		for _, other := range wanted[i+1:] {
			other.release()
		}
		return p, ctx, end
	}
	return nil, ctx, nil
}

// compactedLogs lists the logs with cleanup.policy=compact that are neither busy nor paused.
func (c *Cleaner) compactedLogs() []Partition {
	logs := c.o.Compacted()
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(logs, func(p Partition) bool {
		return c.busy[p.Name] != nil || c.paused[p.Name] > 0 || !p.Log.Config().CleanupPolicy.Compact()
	})
}

func (c *Cleaner) isUncleanable(tp kafka.TopicPartition) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, broken := c.uncleanable[tp]
	return broken
}

// plan determines which part of a log to compact. It returns nil if the log cannot be compacted now.
func (c *Cleaner) plan(part Partition) *plan {
	if to, ok := part.Log.TruncatedTo(); ok {
		c.updateCheckpoint(part.Dir, func(all checkpoint.Offsets) {
			if all[part.Name] > to {
				all[part.Name] = to
			}
		})
	}
	checkpointed, known, err := c.checkpoints.get(part.Dir, part.Name)
	if err != nil {
		if c.o.Failed != nil {
			c.o.Failed(part.Dir, err)
		}
		return nil
	}
	now, _, clockKnown := part.Log.ClockRange(c.o.Clock())
	if !clockKnown {
		return nil
	}
	p, err := makePlan(part, checkpointed, known, now)
	switch {
	case errors.Is(err, logview.ErrClosed):
		return nil
	case err != nil && isIOError(err):
		c.o.Logger.Error("compaction failed", "partition", part.Name.String(), "error", part.Log.ReplaceFailed(err))
		return nil
	case err != nil:
		c.markUncleanable(part, err)
		return nil
	}
	p.expiryDue = !part.Log.KeepsTombstones() && c.ExpiryDelayed(part.Name)
	if p.reset {
		// Retention routinely overtakes the checkpoint, so Kafka does not warn in that case.
		if !p.cfg.CleanupPolicy.Delete() || checkpointed > p.held.End {
			c.o.Logger.Warn("the first dirty offset is outside the log; treating the whole log as dirty",
				"partition", part.Name.String(), "offset", checkpointed, "start", p.held.Start, "end", p.held.End)
		}
		c.updateCheckpoint(part.Dir, func(all checkpoint.Offsets) { all[part.Name] = p.firstDirty })
	}
	return p
}

// clean runs a round and reports whether it completed.
func (c *Cleaner) clean(ctx context.Context, p *plan) bool {
	defer p.release()
	cfg := c.config()
	threads := max(cfg.Threads, 1)
	mapBytes := cfg.DedupeBufferBytes / int64(threads)
	r := &round{
		src: segmentReader{memory: c.o.BatchMemory},
		ctx: ctx, plan: p, throttle: &c.throttle, skipped: c.skippedOf(p),
		offsets:     newOffsetMap(mapBytes, cfg.LoadFactor),
		older:       newOffsetMap(mapBytes/4, cfg.LoadFactor),
		options:     record.IterOptions{MaxBytes: c.o.MaxDecompressedBytes, Memory: c.o.Memory},
		bufferBytes: max(cfg.IOBufferBytes/threads/2, 1),
	}
	c.noteUnfinished(p.Name, p.end)
	end, err := r.run(c.o.Clock)
	if !p.awaitsRepair() {
		c.noteSkipped(p.Partition, r.skipped)
	}
	switch {
	case err == nil:
		c.updateCheckpoint(p.Dir, func(all checkpoint.Offsets) { all[p.Name] = end })
		c.noteUnfinished(p.Name, 0)
		c.noteDelayed(p.Name, r.filter.expiry.delayed)
		c.metrics.add(&r.stats)
		c.report(p, end, &r.stats)
		return true
	case errors.Is(err, errStopped), errors.Is(err, logview.ErrClosed), errors.Is(err, logview.ErrChanged):
		c.o.Logger.Debug("compaction was interrupted", "partition", p.Name.String(), "reason", err)
	case errors.Is(err, logview.ErrDiskFull):
		c.o.Logger.Warn("compaction ran out of disk space and will be retried", "partition", p.Name.String(),
			"error", err)
	case errors.Is(err, logview.ErrFailed):
		c.o.Logger.Error("compaction failed", "partition", p.Name.String(), "error", err)
	default:
		c.markUncleanable(p.Partition, err)
	}
	return false
}

// markUncleanable logs the reason and excludes a partition from compaction.
func (c *Cleaner) markUncleanable(part Partition, reason error) {
	c.o.Logger.Error("a log cannot be compacted; the cleaner skips it until the broker restarts",
		"partition", part.Name.String(), "dir", part.Log.Dir(), "reason", reason)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.uncleanable[part.Name] = UncleanablePartition{Name: part.Name, Dir: part.Dir, Reason: reason}
}

// skippedOf returns the segments that earlier rounds skipped or that have known corruption.
func (c *Cleaner) skippedOf(p *plan) skipReasons {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := make(skipReasons)
	for _, s := range p.held.Segments {
		if reason, ok := c.skipped[p.Name][s.BaseOffset()]; ok {
			known[s.BaseOffset()] = reason
		} else if corruption := s.Corruption(); len(corruption) > 0 {
			known[s.BaseOffset()] = corruption[0].Err
		}
	}
	return known
}

// noteSkipped remembers the skipped segments for the next round and logs the new ones.
func (c *Cleaner) noteSkipped(part Partition, skipped skipReasons) {
	c.mu.Lock()
	before := c.skipped[part.Name]
	c.skipped[part.Name] = skipped
	if len(skipped) == 0 {
		delete(c.skipped, part.Name)
	}
	c.mu.Unlock()
	for base, reason := range skipped {
		if _, known := before[base]; !known {
			c.o.Logger.Error("a segment cannot be compacted; the cleaner skips it and compacts the others",
				"partition", part.Name.String(), "segment", layout.FileName(base, layout.Log), "reason", reason)
		}
	}
}

// SkippedSegments returns the number of segments that compaction skips because they are corrupt or cannot be decoded.
func (c *Cleaner) SkippedSegments() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for _, segments := range c.skipped {
		n += len(segments)
	}
	return n
}

// Uncleanable lists the partitions that are no longer compacted, sorted by name.
func (c *Cleaner) Uncleanable() []UncleanablePartition {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]UncleanablePartition, 0, len(c.uncleanable))
	for _, u := range c.uncleanable {
		out = append(out, u)
	}
	slices.SortFunc(out, func(a, b UncleanablePartition) int {
		return cmp.Or(cmp.Compare(a.Name.Topic, b.Name.Topic), cmp.Compare(a.Name.Partition, b.Name.Partition))
	})
	return out
}

// UncleanableBytes returns the dirty bytes of the uncleanable partitions.
func (c *Cleaner) UncleanableBytes() int64 {
	total := int64(0)
	broken := c.Uncleanable()
	if len(broken) == 0 {
		return 0
	}
	for _, part := range c.o.Logs() {
		if !slices.ContainsFunc(broken, func(u UncleanablePartition) bool { return u.Name == part.Name }) {
			continue
		}
		checkpointed, known, err := c.checkpoints.get(part.Dir, part.Name)
		if err != nil {
			continue
		}
		if p, err := makePlan(part, checkpointed, known, c.o.Clock()); err == nil {
			total += p.dirtyBytes
			p.release()
		}
	}
	return total
}

// ApplyRetention applies retention to the compacted logs that are not busy, including uncleanable ones.
//
// As in Kafka, the cleaner does this itself so that it does not collide with the retention of other logs. Kafka,
// however, skips uncleanable logs, and all compacted logs if log.cleaner.enable is false.
func (c *Cleaner) ApplyRetention(ctx context.Context) {
	for _, part := range c.compactedLogs() {
		if ctx.Err() != nil {
			return
		}
		_, end, ok := c.begin(ctx, part.Name)
		if !ok {
			continue
		}
		n, err := part.Log.DeleteOldSegments(c.o.Clock())
		end()
		if err != nil && !errors.Is(err, logview.ErrClosed) {
			c.o.Logger.Error("retention failed", "partition", part.Name.String(), "error", err)
		}
		if n > 0 {
			c.o.Logger.Info("old segments deleted", "partition", part.Name.String(), "segments", n,
				"log_start_offset", part.Log.StartOffset())
		}
	}
}

func (c *Cleaner) report(p *plan, end int64, s *Stats) {
	c.o.Logger.Info("log compacted", "partition", p.Name.String(), "from", p.firstDirty, "to", end,
		"bytes_before", s.BytesRead, "bytes_after", s.BytesWritten, "records_before", s.RecordsRead,
		"records_after", s.RecordsWritten, "segments_before", s.SegmentsBefore, "segments_after", s.SegmentsAfter,
		"keys", s.Keys, "took", s.Took.Round(time.Millisecond))
	if s.InvalidRecords > 0 {
		c.o.Logger.Warn("records without a key were dropped", "partition", p.Name.String(), "records", s.InvalidRecords)
	}
}
