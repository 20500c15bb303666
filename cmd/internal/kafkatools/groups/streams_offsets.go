package groups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
)

// resetOffsets moves the group to the chosen position in the input topics, and to the end of the intermediate topics.
func (s *streamsReset) resetOffsets(ctx context.Context) error {
	s.announceTopics()
	input := s.partitionsOf(ctx, s.input.Values(), "input", "Topic: ")
	intermediate := slices.DeleteFunc(s.partitionsOf(ctx, s.intermediate.Values(), "intermediate", "Topic:"),
		func(p cli.Partition) bool { return slices.Contains(s.input.Values(), p.Topic) })
	if len(input)+len(intermediate) == 0 {
		return nil
	}
	if err := s.rejectOtherType(ctx, consumerGroups, s.group); err != nil {
		return err
	}
	if _, err := s.checkPartitions(ctx, slices.Concat(input, intermediate)); err != nil {
		return err
	}
	s.admin.ReadCommitted = s.settings["isolation.level"] == "read_committed"
	var plan []targetOffset
	if len(input) > 0 {
		s.say("Following input topics offsets will be reset to (for consumer group %s)", s.group)
		offsets, err := s.inputOffsets(ctx, input)
		if err != nil {
			return err
		}
		for _, p := range input {
			s.say("Topic: %s Partition: %d Offset: %s", p.Topic, p.ID, offsetText(offsets[partitionKey(p)]))
			plan = append(plan, targetOffset{p, offsets[partitionKey(p)]})
		}
	}
	if len(intermediate) > 0 {
		s.say("Following intermediate topics offsets will be reset to end (for consumer group %s)", s.group)
		ends, err := s.logOffsets(ctx, intermediate, latestOffset)
		if err != nil {
			return err
		}
		for _, p := range intermediate {
			s.say("Topic: %s", p.Topic)
			plan = append(plan, targetOffset{p, ends[partitionKey(p)]})
		}
	}
	if err := s.carryOut(ctx, resetPlan{group: s.group, offsets: plan}); err != nil {
		return err
	}
	s.say("Done.")
	return nil
}

// carryOut explains a plan, and commits it unless this is a dry run.
func (s *streamsReset) carryOut(ctx context.Context, plan resetPlan) (err error) {
	if plan.previous, err = offsetsOf(s.committedOffsets(ctx, s.group)); err != nil {
		return err
	}
	if len(plan.previous) == 0 {
		s.env.Advise("the group %s has no offsets yet; if the application has run before, check --application-id", s.group)
	}
	s.explainEffect(ctx, plan)
	if s.dryRun.Has() {
		return nil
	}
	s.explainUndo(consumerGroups, plan)
	return s.applyPlan(ctx, plan)
}

func (s *streamsReset) announceTopics() {
	if s.intermediate.Has() {
		s.say("WARN: `--intermediate-topics` is deprecated and will be removed in a future release")
	}
	if s.input.Has() {
		s.say("Reset-offsets for input topics [%s]", strings.Join(s.input.Values(), ", "))
	}
	if s.intermediate.Has() {
		s.say("Seek-to-end for intermediate topics [%s]", strings.Join(s.intermediate.Values(), ", "))
	} else if !s.input.Has() {
		s.say("No input or intermediate topics specified. Skipping seek.")
	}
}

// partitionsOf returns the partitions of the given topics, and prints the topics that do not exist. In that message,
// role is "input" or "intermediate", and label precedes each name.
func (s *streamsReset) partitionsOf(ctx context.Context, names []string, role, label string) []cli.Partition {
	topics := slices.DeleteFunc(slices.Clone(s.topics),
		func(t cli.Topic) bool { return !slices.Contains(names, *t.Topic) })
	missing := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.ContainsFunc(topics, func(t cli.Topic) bool { return *t.Topic == name })
	})
	if len(missing) > 0 {
		s.say("Following %s topics are not found, skipping them\n%s%s", role, label, strings.Join(missing, "\n"+label))
		s.skippedTopics = true
		s.admin.SuggestTopic(ctx, missing[0])
	}
	cli.HashOrder(topics, len(s.input.Values())+len(s.intermediate.Values()), func(t cli.Topic) string { return *t.Topic })
	partitions := cli.Partitions(topics)
	cli.HashOrderBy(partitions, 0, cli.Partition.Hash)
	return partitions
}

// offsetMap holds an offset for each partition. Its keys come from partitionKey.
type offsetMap = map[cli.Partition]int64

// inputOffsets returns the new offsets of the input topics for the selected scenario, which by default is
// --to-earliest.
func (s *streamsReset) inputOffsets(ctx context.Context, partitions []cli.Partition) (offsetMap, error) {
	switch {
	case s.toOffset.Has():
		return s.shiftedOffsets(ctx, partitions, offsetMap{}, s.toOffset)
	case s.shiftBy.Has():
		positions, err := s.positions(ctx, partitions)
		if err != nil {
			return nil, err
		}
		return s.shiftedOffsets(ctx, partitions, positions, s.shiftBy)
	case s.toDatetime.Has(), s.byDuration.Has():
		timestamp, err := s.timestamp(s.toDatetime, s.byDuration)
		if err != nil {
			return nil, err
		}
		return s.atTime(ctx, partitions, timestamp, func(p cli.Partition) {
			s.say("Partition %d from topic %s is empty, without a committed record. Falling back to latest known offset.",
				p.ID, p.Topic)
		})
	case s.fromFile.Has():
		return s.fromPlan(ctx, partitions)
	case s.toLatest.Has():
		return s.logOffsets(ctx, partitions, latestOffset)
	}
	return s.logOffsets(ctx, partitions, earliestOffset)
}

// fromPlan returns the offsets in the file of --from-file, which must have one for exactly these partitions.
func (s *streamsReset) fromPlan(ctx context.Context, partitions []cli.Partition) (offsetMap, error) {
	file, err := readPlanFile(s.env, s.fromFile, []string{s.group})
	if err != nil {
		fmt.Fprintln(s.env.Stderr, "ERROR: Resetting offsets failed.")
		return nil, err
	}
	if err := file.requireGroups([]string{s.group}, "change --application-id"); err != nil {
		return nil, err
	}
	offsets, _ := file.offsetsOf(s.group)
	var numbered []cli.Partition
	for _, p := range partitions {
		if offset, ok := offsets[partitionKey(p)]; !ok {
			return nil, cli.BadArgument("%s has no offset for %s. It needs a line for every partition of the input topics.",
				file.name, cli.PartitionName(p))
		} else if offset != noOffset {
			numbered = append(numbered, p)
		}
	}
	if err := file.requirePartitions(partitions, s.input); err != nil {
		return nil, err
	}
	return s.withinLog(ctx, numbered, offsets)
}

// positions returns where a consumer of the group would start: at its committed offsets, or by auto.offset.reset.
func (s *streamsReset) positions(ctx context.Context, partitions []cli.Partition) (offsetMap, error) {
	positions, err := offsetsOf(s.committedOffsets(ctx, s.group))
	uncommitted := slices.DeleteFunc(slices.Clone(partitions), func(p cli.Partition) bool {
		_, committed := positions[partitionKey(p)]
		return committed
	})
	if err != nil || len(uncommitted) == 0 {
		return positions, err
	}
	initial, err := s.initialOffsets(ctx, uncommitted)
	maps.Copy(positions, initial)
	return positions, err
}

func (s *streamsReset) initialOffsets(ctx context.Context, partitions []cli.Partition) (offsetMap, error) {
	switch policy, duration, _ := strings.Cut(s.settings.Get("auto.offset.reset", "latest"), ":"); policy {
	case "latest":
		return s.logOffsets(ctx, partitions, latestOffset)
	case "earliest":
		return s.logOffsets(ctx, partitions, earliestOffset)
	case "by_duration":
		timestamp, err := s.timeAgo(duration)
		if err != nil {
			return nil, err
		}
		return s.atTime(ctx, partitions, timestamp, func(cli.Partition) {})
	}
	return nil, cli.Fail("org.apache.kafka.clients.consumer.NoOffsetForPartitionException",
		"Undefined offset with no reset policy for partitions: [%s]", joinPartitions(partitions, ", "))
}

// shiftedOffsets adds the value of an option to the offsets.
func (s *streamsReset) shiftedOffsets(ctx context.Context, partitions []cli.Partition, offsets offsetMap,
	by *cli.Option,
) (offsetMap, error) {
	n, err := by.Int()
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		offsets[partitionKey(p)] = shifted(offsets[partitionKey(p)], n)
	}
	partitions = slices.Clone(partitions)
	cli.HashOrderBy(partitions, len(partitions), cli.Partition.Hash)
	return s.withinLog(ctx, partitions, offsets)
}

// withinLog clamps each offset to the range of its log.
func (s *streamsReset) withinLog(ctx context.Context, partitions []cli.Partition, offsets offsetMap,
) (offsetMap, error) {
	ends, err := s.logOffsets(ctx, partitions, latestOffset)
	if err != nil {
		return nil, err
	}
	starts, err := s.logOffsets(ctx, partitions, earliestOffset)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		p = partitionKey(p)
		if err := checkNotTimestamp(p, offsets[p], ends[p]); err != nil {
			return nil, err
		}
		switch {
		case offsets[p] >= ends[p]:
			s.say("New offset (%d) is higher than latest offset. Value will be set to %d", offsets[p], ends[p])
			offsets[p] = ends[p]
		case offsets[p] <= starts[p]:
			s.say("New offset (%d) is lower than earliest offset. Value will be set to %d", offsets[p], starts[p])
			offsets[p] = starts[p]
		}
	}
	return offsets, nil
}
