package groups

import (
	"context"
	"fmt"
	"slices"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human"
)

// movement is how far a reset moves a group in one direction.
type movement struct {
	offsets    int64
	partitions []string
}

func (m *movement) add(p cli.Partition, offsets int64) {
	if offsets > 0 {
		m.offsets += offsets
		m.partitions = append(m.partitions, cli.PartitionName(p))
	}
}

// resetEffect compares the new offsets of a group with its current ones.
type resetEffect struct {
	replayed, skipped movement
	uncommitted       []string // partitions in which the group has no offset yet
	deleted           []string // partitions in which it will have none
}

// effectOf compares a plan with the current offsets. starts and ends are the bounds of the logs. It does not count the
// offsets outside a log, because the group could not read them anyway.
func effectOf(plan []targetOffset, current, starts, ends offsetMap) (e resetEffect) {
	plan = slices.Clone(plan)
	slices.SortFunc(plan, func(a, b targetOffset) int { return comparePartitions(a.Partition, b.Partition) })
	for _, o := range plan {
		p := partitionKey(o.Partition)
		from, committed := current[p]
		if o.offset == noOffset {
			e.deleted = append(e.deleted, cli.PartitionName(p))
			continue
		}
		if !committed || from < 0 {
			e.uncommitted = append(e.uncommitted, cli.PartitionName(p))
			continue
		}
		withinLog := func(offset int64) int64 { return min(max(offset, starts[p]), ends[p]) }
		e.replayed.add(p, withinLog(from)-withinLog(o.offset))
		e.skipped.add(p, withinLog(o.offset)-withinLog(from))
	}
	return e
}

// String describes the effect. It says "up to", because transaction markers and compaction leave offsets without a
// record.
func (e resetEffect) String() string {
	const maxNamed = 6
	describe := func(m movement) string {
		if m.offsets == 0 {
			return "no records"
		}
		return fmt.Sprintf("up to %s of %s", human.TerminalStyle.Count(m.offsets, "record"),
			human.ListFirst(m.partitions, maxNamed))
	}
	text := fmt.Sprintf("replays %s, and skips %s", describe(e.replayed), describe(e.skipped))
	if len(e.uncommitted) > 0 {
		text += "; it has no offset to compare with in " + human.ListFirst(e.uncommitted, maxNamed)
	}
	if len(e.deleted) > 0 {
		text += "; auto.offset.reset decides where it starts in " + human.ListFirst(e.deleted, maxNamed)
	}
	return text
}

// explainEffect prints how many records a reset replays and skips. A failure does not affect the reset.
func (c *client) explainEffect(ctx context.Context, plan resetPlan) {
	if len(plan.offsets) == 0 || len(plan.previous) == 0 {
		return
	}
	withLeaders, err := c.leaders(ctx, plan.partitions())
	if err != nil {
		return
	}
	starts, ends, err := c.logRanges(ctx, withLeaders)
	if err == nil {
		c.env.Advise("with the new offsets, the group %s %v", plan.group, effectOf(plan.offsets, plan.previous, starts, ends))
	}
}

// offsetsBeforeReset returns where a group of any type would continue without the reset.
func (c *groupsCommand) offsetsBeforeReset(ctx context.Context, plan resetPlan) (offsetMap, error) {
	switch {
	case c.groupType != shareGroups:
		return offsetsOf(c.committedOffsets(ctx, plan.group))
	case !plan.exists:
		return offsetMap{}, nil
	}
	shared, err := c.shareOffsets(ctx, plan.group)
	present := offsetMap{}
	for _, o := range shared {
		present[partitionKey(o.Partition)] = o.start
	}
	return present, err
}
