package copytopic

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/human"
	"tidemark/internal/kafka"
)

// plan makes every check that can be made before the first record is written, and finds where each partition starts.
func (c *copier) plan(ctx context.Context) error {
	if err := c.source.describe(ctx); err != nil {
		return fmt.Errorf("read topic %s at %s: %w", c.topic, c.from, err)
	}
	if id := kafka.UUID(c.source.id).String(); c.topicID != "" && c.topicID != id {
		return fmt.Errorf("topic %s at %s has the id %s instead of %s, so it is another topic with that name", c.topic,
			c.from, id, c.topicID)
	}
	for i, r := range c.source.offsets {
		c.partitions = append(c.partitions, &partition{id: int32(i), first: r.start, end: r.end,
			checkpoint: checkpoint{Start: r.start, Next: r.start, Uncommitted: c.isolation == uncommitted}})
	}
	if err := c.endAtOpenTransactions(ctx); err != nil {
		return err
	}
	needed := len(c.partitions)
	switch err := c.target.describe(ctx); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("topic %s must exist at %s, with at least %s: %w", c.as, c.to,
			human.TerminalStyle.Count(int64(needed), "partition"), err)
	case err != nil:
		return fmt.Errorf("look up topic %s at %s: %w", c.as, c.to, err)
	}
	if len(c.target.offsets) < needed {
		return fmt.Errorf("topic %s at %s has %d of the %d partitions that it needs: add the others with "+
			"kafka-topics --alter", c.as, c.to, len(c.target.offsets), needed)
	}
	if err := c.resume(ctx); err != nil {
		return err
	}
	if err := c.applyStartOffsets(); err != nil {
		return err
	}
	if err := c.applyProducerOffsets(); err != nil {
		return err
	}
	return c.checkConfigs(ctx)
}

// endAtOpenTransactions stops at an open transaction only if the user asked for that, because it also omits the later
// records of other producers.
func (c *copier) endAtOpenTransactions(ctx context.Context) error {
	if c.isolation == uncommitted {
		return nil
	}
	stable, err := c.source.listOffsets(ctx, c.source.calls().ListCommittedOffsets)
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
		p.first = max(p.first, offset)
		if offset > p.Next { // with the old producer, the broker could mistake the next batch for one that was sent
			p.skipped = offsetRange{p.Next, offset}
			p.Next = offset
			p.Producer = nil
			p.Sent = nil
			p.ahead = 0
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
