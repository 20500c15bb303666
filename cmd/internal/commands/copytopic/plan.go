package copytopic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"tidemark/internal/human"
	"tidemark/record"
)

// plan makes every check that can be made before the first record is written, and finds where each partition starts.
func (c *copier) plan(ctx context.Context) error {
	if err := c.source.describe(ctx); err != nil {
		return fmt.Errorf("read topic %s at %s: %w", c.topic, c.from, err)
	}
	for i, r := range c.source.offsets {
		c.partitions = append(c.partitions, &partition{id: int32(i), end: r.end,
			checkpoint: checkpoint{Start: r.start, Next: r.start, Uncommitted: c.isolation == uncommitted}})
	}
	if err := c.endAtOpenTransactions(ctx); err != nil {
		return err
	}
	needed := len(c.partitions)
	if err := c.target.describe(ctx); err != nil {
		return fmt.Errorf("topic %s must exist at %s, with at least %s: %w", c.as, c.to,
			human.TerminalStyle.Count(int64(needed), "partition"), err)
	}
	if len(c.target.offsets) < needed {
		return fmt.Errorf("topic %s at %s has %d of the %d partitions that it needs: add the others with "+
			"kafka-topics --alter", c.as, c.to, len(c.target.offsets), needed)
	}
	if err := c.resume(ctx); err != nil {
		return err
	}
	c.batchBytes = maxBatchBytes(ctx, c.target) - record.HeaderSize
	return c.applyStartOffsets()
}

// endAtOpenTransactions stops at an open transaction only if the user asked for that, because it also omits the later
// records of other producers.
func (c *copier) endAtOpenTransactions(ctx context.Context) error {
	if c.isolation == uncommitted {
		return nil
	}
	stable, err := c.source.listOffsets(ctx, c.source.admin().ListCommittedOffsets)
	if err != nil {
		return fmt.Errorf("read topic %s at %s: %w", c.topic, c.from, err)
	}
	for _, p := range c.partitions {
		open := stable[p.id]
		if open < p.end && c.isolation == "" {
			return fmt.Errorf("a transaction is open in %s-%d from offset %d of %d: pass --isolation %s to end there, or "+
				"%s to copy everything, aborted records included", c.topic, p.id, open, p.end, committed, uncommitted)
		}
		p.end = min(p.end, open)
	}
	return nil
}

// resume continues from the checkpoints of an unfinished copy. Any other record in the target needs --append.
func (c *copier) resume(ctx context.Context) error {
	saved, err := c.loadCheckpoints(ctx)
	if err != nil {
		return err
	}
	for i, existing := range c.target.offsets {
		others := !existing.empty()
		if i < len(c.partitions) {
			p := c.partitions[i]
			p.TargetStart, p.TargetOffset = existing.start, existing.end
			if last, ok := saved[p.id]; ok {
				if others, err = c.resumePartition(ctx, p, last); err != nil {
					return fmt.Errorf("resume the copy to %s-%d: %w", c.as, p.id, err)
				}
			}
		}
		switch {
		case !others || c.appends:
		case len(saved) > 0:
			return fmt.Errorf("topic %s at %s already has records that are not from the unfinished copy: pass --append "+
				"to resume the copy after them", c.as, c.to)
		default:
			return fmt.Errorf("topic %s at %s already has records, and no unfinished copy was found: pass --as to choose "+
				"another topic, or --append to write after them, which duplicates any that were copied before", c.as, c.to)
		}
	}
	return nil
}

func (c *copier) loadCheckpoints(ctx context.Context) (map[int32]checkpoint, error) {
	id := copyID(c.source, c.target)
	c.checkpoints = newCheckpointStore(c.checkpointFile, id, &groupStore{target: c.target, group: groupPrefix + id})
	hasRecords := slices.ContainsFunc(c.target.offsets, func(r offsetRange) bool { return !r.empty() })
	saved, err := c.checkpoints.load(ctx)
	switch {
	case err == nil:
	case ctx.Err() != nil || c.checkpointFile != "":
		return nil, err
	case denied(err) || errors.Is(err, errNoOffsetsTopic) || !hasRecords:
		c.disableCheckpoints(err)
	default:
		return nil, fmt.Errorf("cannot tell whether there is a copy to resume; try again later: %w", err)
	}
	for _, last := range saved {
		if last.Records > 0 && !hasRecords {
			c.env.Advise("the records of an unfinished copy were deleted from topic %s, so the copy starts again", c.as)
			return nil, c.checkpoints.clear(ctx)
		}
	}
	c.checkpointed = len(saved) > 0
	return saved, nil
}

func (c *copier) applyStartOffsets() error {
	for number, offset := range c.startOffsets {
		id, err := strconv.Atoi(number)
		if err != nil || id < 0 || id >= len(c.partitions) {
			return fmt.Errorf("--start-offsets: topic %s has no partition %q", c.topic, number)
		}
		p := c.partitions[id]
		if offset < 0 || offset > p.end {
			return fmt.Errorf("--start-offsets: the offset of partition %d must be from 0 to %d", id, p.end)
		}
		if offset > p.Next { // with the old producer, the broker could mistake the next batch for the pending one
			p.skipped, p.Next, p.Producer, p.Pending = offsetRange{p.Next, offset}, offset, nil, nil
		}
	}
	for _, p := range c.partitions {
		if deleted := (offsetRange{p.Next, c.source.offsets[p.id].start}); !deleted.empty() {
			return fmt.Errorf("the %v of %s-%d were deleted before they were copied: pass --start-offsets %d=%d to resume "+
				"without them", deleted, c.topic, p.id, p.id, deleted.end)
		}
	}
	return nil
}

// maxBatchBytes returns 1 MiB, roughly Kafka's default, or the topic's max.message.bytes if that is readable and lower.
func maxBatchBytes(ctx context.Context, t *topic) int {
	limit := 1 << 20
	described, _ := t.admin().DescribeTopicConfigs(ctx, t.name)
	for _, resource := range described {
		for _, c := range resource.Configs {
			if n, err := strconv.Atoi(c.MaybeValue()); c.Key == "max.message.bytes" && err == nil {
				limit = min(limit, n)
			}
		}
	}
	return limit
}
