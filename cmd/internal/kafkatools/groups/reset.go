package groups

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/lists"
)

// Special timestamps of ListOffsets.
const (
	latestOffset   = -1
	earliestOffset = -2
)

// targetOffset is the new offset of a partition.
type targetOffset struct {
	cli.Partition
	offset int64
}

// resetPlan holds the new offsets of one group.
type resetPlan struct {
	group    string
	offsets  []targetOffset
	previous offsetMap // nil if the group is not reset
	exists   bool
}

func (p resetPlan) partitions() []cli.Partition {
	partitions := make([]cli.Partition, len(p.offsets))
	for i, o := range p.offsets {
		partitions[i] = partitionKey(o.Partition)
	}
	return partitions
}

// resetTarget holds the values of the scenarios that all groups share.
type resetTarget struct {
	timestamp int64     // of --to-datetime or --by-duration
	file      *planFile // of --from-file
}

// resetOffsets resets each selected group, and prints the new offsets. A group that does not exist yet is reset too. An
// active group gets an error message and an empty plan, and the other groups are still reset. Any other mistake changes
// nothing, because all plans are computed before the first commit.
func (c *groupsCommand) resetOffsets(ctx context.Context) error {
	ids, err := c.groupIDs(ctx)
	if err == nil {
		ids, err = c.readTarget(ctx, ids)
	}
	if err != nil {
		return err
	}
	groups, errs := c.describeAll(ctx, ids)
	plans := make([]resetPlan, len(groups))
	for i, g := range groups {
		plans[i] = resetPlan{group: g.id, exists: errs[i] == nil}
		if f := cli.AsFailure(errs[i]); f != nil && f.Code != codeGroupNotFound {
			return runtimeFailure(cli.ExecutionFailure(f))
		} else if f == nil && !g.inactive() {
			c.printError("Assignments can only be reset if the group '"+g.id+"' is inactive, but the current state is "+
				g.state+".", nil)
		} else if err := c.planGroup(ctx, &plans[i]); err != nil {
			return err
		}
	}
	for i, plan := range plans {
		if err := c.carryOut(ctx, plan); err != nil {
			if i > 0 {
				c.printResult(plans[:i])
				c.env.Advise("the reset stopped at the group %s; only the groups that are shown were reset", plan.group)
			}
			return err
		}
	}
	c.printResult(plans)
	return nil
}

// readTarget sets c.target, and returns those of the selected groups to which it applies.
func (c *groupsCommand) readTarget(ctx context.Context, ids []string) (_ []string, err error) {
	if c.toDatetime.Has() || c.byDuration.Has() {
		c.target.timestamp, err = c.timestamp(c.toDatetime, c.byDuration)
	}
	if !c.fromFile.Has() {
		return ids, err
	}
	file, err := readPlanFile(c.env, c.fromFile, c.group.Values())
	if err != nil {
		return nil, runtimeFailure(err)
	}
	c.target.file = file
	if err := file.requireGroups(ids, "name it with --group"); err != nil {
		return nil, err
	}
	if c.topic.Has() && !c.allTopics.Has() {
		partitions, err := c.selectedPartitions(ctx)
		if err == nil {
			err = file.requirePartitions(partitions, c.topic)
		}
		if err != nil {
			return nil, err
		}
	}
	var planned []string
	for _, id := range ids {
		if slices.ContainsFunc(file.rows, func(row planRow) bool { return row.group == id }) {
			planned = append(planned, id)
		} else if !c.allGroups.Has() {
			return nil, cli.Fail(classRuntime, "No reset plan for group %s found in %s", id, file.name)
		}
	}
	return planned, nil
}

// planGroup computes the new offsets of an inactive group.
func (c *groupsCommand) planGroup(ctx context.Context, plan *resetPlan) error {
	if !plan.exists {
		if err := c.rejectOtherType(ctx, c.groupType, plan.group); err != nil {
			return err
		}
	}
	partitions, err := c.partitionsToReset(ctx, plan.group)
	if err != nil {
		return err
	}
	withLeaders, err := c.checkPartitions(ctx, partitions)
	if err == nil && c.groupType == streamsGroups && c.topic.Has() && !c.allTopics.Has() {
		withLeaders, err = c.requireOffsets(ctx, plan.group, withLeaders)
		if err == nil && withLeaders == nil {
			return nil
		}
	}
	if err != nil {
		return err
	}
	if plan.offsets, err = c.planOffsets(ctx, plan.group, withLeaders); err != nil {
		return err
	}
	deletesTopics := plan.exists && countGiven(c.internalTopic, c.allInternalTopics) > 0
	if len(partitions) == 0 && !c.allGroups.Has() && !deletesTopics {
		return cli.Fail(classRuntime, "The group '%s' does not exist or has no offsets, so --%s selects nothing. Check its "+
			"name with --list, or choose the topics with --%s.", plan.group, c.allTopics.Name, c.topic.Name)
	}
	plan.previous, err = c.offsetsBeforeReset(ctx, *plan)
	return err
}

// carryOut explains a plan, and commits it with --execute.
func (c *groupsCommand) carryOut(ctx context.Context, plan resetPlan) (err error) {
	if plan.previous == nil {
		return nil // unlike Kafka's tool, this keeps the internal topics of a group whose offsets are not reset
	}
	if !plan.exists && len(plan.previous) == 0 {
		c.env.Advise("there is no %s group %s yet, so the reset creates it", c.groupType, plan.group)
	}
	if !c.toCurrent.Has() { // --to-current keeps the offsets, so it has no effect to explain
		c.explainEffect(ctx, plan)
	}
	if !c.execute.Has() {
		return nil
	}
	c.explainUndo(c.groupType, plan)
	if c.groupType == shareGroups {
		return c.setShareOffsets(ctx, plan.group, plan.offsets)
	}
	if err = c.applyPlan(ctx, plan); err == nil && plan.exists {
		c.deleteAfterReset(ctx, plan.group)
	}
	return err
}

// partitionsToReset returns the partitions selected by --from-file, --all-topics or --topic.
func (c *groupsCommand) partitionsToReset(ctx context.Context, id string) ([]cli.Partition, error) {
	switch {
	case c.fromFile.Has():
		_, partitions := c.target.file.offsetsOf(id)
		return partitions, nil
	case c.allTopics.Has() && (c.groupType != shareGroups || !c.topic.Has()):
		return c.allPartitions(ctx, id)
	case c.topic.Has():
		return c.selectedPartitions(ctx)
	}
	return nil, cli.Usagef("One of the reset scopes should be defined: --all-topics, --topic.")
}

// selectedPartitions returns the partitions of --topic, and fails if a topic does not exist.
func (c *groupsCommand) selectedPartitions(ctx context.Context) ([]cli.Partition, error) {
	partitions, missing, err := c.topicArguments(ctx)
	if err == nil && len(missing) > 0 {
		c.admin.SuggestTopic(ctx, missing[0])
		err = cli.APIFailure(cli.CodeUnknownTopic, nil)
	}
	return partitions, err
}

// allPartitions returns the partitions in which a group has offsets. For a streams group, it includes only input
// topics.
func (c *groupsCommand) allPartitions(ctx context.Context, id string) (all []cli.Partition, err error) {
	switch c.groupType {
	case shareGroups:
		offsets, err := c.shareOffsets(ctx, id)
		for _, o := range offsets {
			all = append(all, o.Partition)
		}
		return all, err
	case streamsGroups:
		committed, err := c.streamsCommitted(ctx, id, false)
		return partitionsOf(committed), err
	}
	committed, err := c.committedOffsets(ctx, id)
	return partitionsOf(committed), err
}

// topicArguments returns the partitions selected by --topic: first the explicitly listed ones, then all partitions of
// the topics given without a list. If such a topic does not exist, it is returned in missing.
func (c *groupsCommand) topicArguments(ctx context.Context) (all []cli.Partition, missing []string, err error) {
	var wholeTopics []string
	for _, argument := range c.topic.Values() {
		if !strings.Contains(argument, ":") {
			wholeTopics = append(wholeTopics, argument)
			continue
		}
		listed, err := parseTopicArgument(argument)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, listed...)
	}
	if wholeTopics == nil {
		return lists.Distinct(all), nil, nil
	}
	var firstPartitions []cli.Partition
	for _, name := range wholeTopics {
		firstPartitions = append(firstPartitions, cli.Partition{Topic: name})
	}
	topics, err := c.admin.TopicsOf(ctx, firstPartitions)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range wholeTopics {
		topic, exists := topics[name]
		if !exists {
			missing = append(missing, name)
			continue
		}
		for _, p := range cli.Partitions([]cli.Topic{topic}) {
			all = append(all, partitionKey(p))
		}
	}
	return lists.Distinct(all), missing, nil
}

// parseTopicArgument reads NAME:0,1,2.
func parseTopicArgument(argument string) (all []cli.Partition, err error) {
	parts := strings.Split(strings.TrimRight(argument, ":"), ":")
	if len(parts) != 2 {
		return nil, cli.BadArgument("Invalid topic arg '%s', expected topic name and partitions", argument)
	}
	for text := range strings.SplitSeq(strings.TrimRight(parts[1], ","), ",") {
		id, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return nil, cli.BadArgument("Invalid partition '%s' specified in topic arg '%s''", text, argument)
		}
		all = append(all, cli.Partition{Topic: parts[0], ID: int32(id)})
	}
	return all, nil
}

// leaders returns a copy of partitions with their Leader fields set. A leader is -1 if the partition has none, and
// noPartition if the partition does not exist. A missing topic is an error.
func (c *client) leaders(ctx context.Context, partitions []cli.Partition) ([]cli.Partition, error) {
	topics, err := c.admin.TopicsOf(ctx, partitions)
	if err != nil {
		return nil, runtimeFailure(cli.ExecutionFailure(err))
	}
	leaders := map[cli.Partition]int32{}
	for _, p := range cli.Partitions(slices.Collect(maps.Values(topics))) {
		leaders[partitionKey(p)] = p.Leader
	}
	withLeaders := slices.Clone(partitions)
	for i, p := range withLeaders {
		if _, exists := topics[p.Topic]; !exists {
			c.env.Advise("there is no topic %q", p.Topic)
			c.admin.SuggestTopic(ctx, p.Topic)
			return nil, runtimeFailure(cli.ExecutionFailure(cli.APIFailure(cli.CodeUnknownTopic, nil)))
		}
		withLeaders[i].Leader = noPartition
		if leader, exists := leaders[partitionKey(p)]; exists {
			withLeaders[i].Leader = leader
		}
	}
	return withLeaders, nil
}

// noPartition is used as the leader of a partition that does not exist, because -1 means that it has no leader.
const noPartition = math.MinInt32

// checkPartitions returns the partitions with their leaders. It fails if a partition does not exist or has no leader.
func (c *client) checkPartitions(ctx context.Context, partitions []cli.Partition,
) ([]cli.Partition, error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	withLeaders, err := c.leaders(ctx, partitions)
	if err != nil {
		return nil, err
	}
	var missing, leaderless []string
	for _, p := range withLeaders {
		switch {
		case p.Leader == noPartition:
			missing = append(missing, cli.PartitionName(p))
		case p.Leader < 0:
			leaderless = append(leaderless, cli.PartitionName(p))
		}
	}
	const errorClasses = "org.apache.kafka.common.errors."
	if missing != nil {
		return nil, cli.Fail(errorClasses+"UnknownTopicOrPartitionException",
			"The partitions \"%s\" do not exist", strings.Join(missing, ","))
	}
	if leaderless != nil {
		return nil, cli.Fail(errorClasses+"LeaderNotAvailableException",
			"The partitions \"%s\" have no leader", strings.Join(leaderless, ","))
	}
	return withLeaders, nil
}

// logOffsets calls ListOffsets with a regular or special timestamp. An offset of -1 means that none was found.
func (c *client) logOffsets(ctx context.Context, withLeaders []cli.Partition, timestamp int64,
) (map[cli.Partition]int64, error) {
	found, err := c.admin.ListOffsets(ctx, slices.DeleteFunc(slices.Clone(withLeaders), func(p cli.Partition) bool {
		return p.Leader < 0
	}), timestamp)
	if err != nil {
		return nil, runtimeFailure(cli.ExecutionFailure(err))
	}
	offsets := map[cli.Partition]int64{}
	for _, f := range found {
		if f.Err != nil {
			return nil, runtimeFailure(cli.ExecutionFailure(f.Err))
		}
		offsets[partitionKey(f.Partition)] = f.Offset
	}
	return offsets, nil
}

// logRanges returns the earliest and the latest offset of each partition that has a leader.
func (c *client) logRanges(ctx context.Context, withLeaders []cli.Partition) (starts, ends offsetMap, err error) {
	if starts, err = c.logOffsets(ctx, withLeaders, earliestOffset); err == nil {
		ends, err = c.logOffsets(ctx, withLeaders, latestOffset)
	}
	return starts, ends, err
}

// planOffsets computes the new offsets for the selected scenario.
func (c *groupsCommand) planOffsets(ctx context.Context, id string, withLeaders []cli.Partition,
) ([]targetOffset, error) {
	switch {
	case c.toOffset.Has():
		offset, err := c.toOffset.Int()
		if err != nil {
			return nil, err
		}
		return c.inRange(ctx, withLeaders, func(cli.Partition) int64 { return offset })
	case c.toEarliest.Has():
		return c.offsetsAt(ctx, withLeaders, earliestOffset)
	case c.toLatest.Has():
		return c.offsetsAt(ctx, withLeaders, latestOffset)
	case c.shiftBy.Has():
		return c.shiftedOffsets(ctx, id, withLeaders)
	case c.toDatetime.Has(), c.byDuration.Has():
		return c.offsetsAtTime(ctx, withLeaders)
	case c.fromFile.Has():
		return c.fromPlan(ctx, id, withLeaders)
	case c.toCurrent.Has():
		return c.current(ctx, id, withLeaders)
	}
	var names []string
	for _, o := range c.scenarios() {
		names = append(names, o.String())
	}
	return nil, cli.Usagef("Option '%s' requires one of the following scenarios: [%s]", c.reset,
		strings.Join(names, ", "))
}

func hashOrdered(offsets []targetOffset) []targetOffset {
	cli.HashOrderBy(offsets, 0, func(o targetOffset) uint32 { return o.Partition.Hash() })
	return offsets
}

// offsetsAt returns the offsets for a special timestamp, which is earliestOffset or latestOffset.
func (c *groupsCommand) offsetsAt(ctx context.Context, withLeaders []cli.Partition, special int64,
) ([]targetOffset, error) {
	found, err := c.logOffsets(ctx, withLeaders, special)
	return targetsOf(withLeaders, found), err
}

func targetsOf(partitions []cli.Partition, found offsetMap) []targetOffset {
	offsets := make([]targetOffset, len(partitions))
	for i, p := range partitions {
		offsets[i] = targetOffset{partitionKey(p), found[partitionKey(p)]}
	}
	return hashOrdered(offsets)
}

// inRange returns the requested offsets, clamped to the range of each log.
func (c *groupsCommand) inRange(ctx context.Context, withLeaders []cli.Partition, requested func(cli.Partition) int64,
) ([]targetOffset, error) {
	starts, ends, err := c.logRanges(ctx, withLeaders)
	if err != nil {
		return nil, err
	}
	offsets := make([]targetOffset, len(withLeaders))
	for i, p := range withLeaders {
		offsets[i] = targetOffset{partitionKey(p), requested(partitionKey(p))}
	}
	hashOrdered(offsets)
	for i := range offsets {
		o := &offsets[i]
		if err := checkNotTimestamp(o.Partition, o.offset, ends[o.Partition]); err != nil {
			return nil, err
		}
		clampTo := func(what string, to int64) {
			c.env.Log("WARN", consumerGroupsLogger, fmt.Sprintf("New offset (%d) is %s offset for topic partition %s. "+
				"Value will be set to %d", o.offset, what, cli.PartitionName(o.Partition), to))
			o.offset = to
		}
		if end := ends[o.Partition]; o.offset > end {
			clampTo("higher than latest", end)
		} else if start := starts[o.Partition]; o.offset < start {
			clampTo("lower than earliest", start)
		}
	}
	return offsets, nil
}

func (c *groupsCommand) shiftedOffsets(ctx context.Context, id string, withLeaders []cli.Partition,
) ([]targetOffset, error) {
	by, err := c.shiftBy.Int()
	if err != nil {
		return nil, err
	}
	present, err := c.currentOffsets(ctx, id)
	if err != nil {
		return nil, err
	}
	for _, p := range withLeaders {
		if _, ok := present[partitionKey(p)]; !ok {
			return nil, cli.BadArgument("Cannot shift offset for partition %s since there is no current committed offset",
				cli.PartitionName(p))
		}
	}
	return c.inRange(ctx, withLeaders, func(p cli.Partition) int64 { return shifted(present[p], by) })
}

// shifted adds to an offset that is not negative. It saturates, because an overflow would replay the whole log.
func shifted(offset, by int64) int64 { return offset + min(by, math.MaxInt64-offset) }

// currentOffsets returns the committed offsets. For a streams group, it includes only the topics in its topology.
func (c *groupsCommand) currentOffsets(ctx context.Context, id string) (offsetMap, error) {
	if c.groupType == streamsGroups {
		return offsetsOf(c.streamsCommitted(ctx, id, true))
	}
	return offsetsOf(c.committedOffsets(ctx, id))
}

func offsetsOf(committed []committedOffset, err error) (offsetMap, error) {
	present := map[cli.Partition]int64{}
	for _, o := range committed {
		present[o.Partition] = o.offset
	}
	return present, err
}

// offsetsAtTime returns the offsets for --to-datetime or --by-duration.
func (c *groupsCommand) offsetsAtTime(ctx context.Context, withLeaders []cli.Partition) ([]targetOffset, error) {
	found, err := c.atTime(ctx, withLeaders, c.target.timestamp, func(p cli.Partition) {
		if !c.export.Has() {
			fmt.Fprintf(c.env.Stdout, "\nWarn: Partition %d from topic %s is empty. Falling back to latest known offset.\n",
				p.ID, p.Topic)
		}
	})
	return targetsOf(withLeaders, found), err
}

// current keeps the committed offsets. A partition without one gets its log end offset.
func (c *groupsCommand) current(ctx context.Context, id string, withLeaders []cli.Partition) ([]targetOffset, error) {
	present, err := c.currentOffsets(ctx, id)
	if err != nil {
		return nil, err
	}
	var offsets []targetOffset
	var without []cli.Partition
	for _, p := range withLeaders {
		if offset, ok := present[partitionKey(p)]; ok {
			offsets = append(offsets, targetOffset{partitionKey(p), offset})
		} else {
			without = append(without, p)
		}
	}
	more, err := c.offsetsAt(ctx, without, latestOffset)
	return hashOrdered(append(offsets, more...)), err
}

// fromPlan returns the offsets of a group in the file of --from-file.
func (c *groupsCommand) fromPlan(ctx context.Context, id string, withLeaders []cli.Partition) ([]targetOffset, error) {
	requested, _ := c.target.file.offsetsOf(id)
	var numbered []cli.Partition
	var deletions []targetOffset
	for _, p := range withLeaders {
		if requested[partitionKey(p)] == noOffset {
			deletions = append(deletions, targetOffset{partitionKey(p), noOffset})
		} else {
			numbered = append(numbered, p)
		}
	}
	offsets, err := c.inRange(ctx, numbered, func(p cli.Partition) int64 { return requested[p] })
	return hashOrdered(append(offsets, deletions...)), err
}

// setOffsets commits offsets on behalf of an inactive group.
func (c *client) setOffsets(ctx context.Context, id string, offsets []targetOffset) error {
	partitions := make([]cli.Partition, len(offsets))
	for i, o := range offsets {
		partitions[i] = o.Partition
	}
	topics, err := c.admin.TopicsOf(ctx, partitions)
	if err != nil {
		return err
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.Generation = id, -1
	for _, o := range offsets {
		i := slices.IndexFunc(request.Topics, func(t kmsg.OffsetCommitRequestTopic) bool { return t.Topic == o.Topic })
		if i < 0 {
			t := kmsg.NewOffsetCommitRequestTopic()
			t.Topic, t.TopicID = o.Topic, topics[o.Topic].TopicID
			request.Topics = append(request.Topics, t)
			i = len(request.Topics) - 1
		}
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.Metadata = o.ID, o.offset, kmsg.StringPtr("")
		request.Topics[i].Partitions = append(request.Topics[i].Partitions, p)
	}
	response, _, err := callCoordinator(ctx, c, "alterConsumerGroupOffsets", id, request, commitCode)
	if err != nil {
		return err
	}
	return alterFailure(commitCode(response), failedCommits(response, request))
}

// alterFailure returns the error for a failed offset change, or nil if code is 0.
func alterFailure(code int16, failed []cli.Partition) error {
	cli.HashOrderBy(failed, 0, cli.Partition.Hash)
	return groupFailure(code,
		new("Failed altering group offsets for the following partitions: ["+joinPartitions(failed, ", ")+"]"))
}

// failedCommits lists the partitions with an error.
func failedCommits(r *kmsg.OffsetCommitResponse, request *kmsg.OffsetCommitRequest) (failed []cli.Partition) {
	for _, t := range r.Topics {
		for _, asked := range request.Topics {
			if t.Topic == "" && t.TopicID == asked.TopicID { // since v10, the response has only ids
				t.Topic = asked.Topic
			}
		}
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				failed = append(failed, cli.Partition{Topic: t.Topic, ID: p.Partition})
			}
		}
	}
	return failed
}

// commitCode returns the first partition-level error code.
func commitCode(r *kmsg.OffsetCommitResponse) int16 {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return p.ErrorCode
			}
		}
	}
	return 0
}

func (c *groupsCommand) printResult(plans []resetPlan) {
	cli.HashOrder(plans, 0, func(p resetPlan) string { return p.group })
	if c.export.Has() {
		c.exportPlans(plans)
	} else {
		c.printPlans(plans)
	}
}

func (c *groupsCommand) printPlans(plans []resetPlan) {
	var group, topic columnWidth
	for _, p := range plans {
		group.add(p.group)
		for _, o := range p.offsets {
			topic.add(o.Topic)
		}
	}
	offsetWidth := 0
	if c.groupType == streamsGroups {
		group, topic, offsetWidth = 30, 30, narrowColumn
	}
	line := func(id, name, partition, offset string) {
		fmt.Fprintf(c.env.Stdout, "\n%-*s %-*s %-10s %-*s", group.width(), id, topic.width(), name, partition,
			offsetWidth, offset)
	}
	if len(plans) > 0 {
		line("GROUP", "TOPIC", "PARTITION", "NEW-OFFSET")
	}
	for _, p := range plans {
		for _, o := range p.offsets {
			line(p.group, o.Topic, strconv.Itoa(int(o.ID)), offsetText(o.offset))
		}
	}
	fmt.Fprintln(c.env.Stdout)
}

// exportPlans prints plans as --from-file reads them.
func (c *groupsCommand) exportPlans(plans []resetPlan) {
	for _, p := range plans {
		for _, o := range p.offsets {
			if len(c.group.Values()) != 1 {
				fmt.Fprint(cli.Unescaped(c.env.Stdout), csvField(p.group)+",")
			}
			fmt.Fprintf(c.env.Stdout, "%s,%d,%s\n", csvField(o.Topic), o.ID, offsetText(o.offset))
		}
	}
	fmt.Fprintln(c.env.Stdout)
}

// csvField quotes a field where Kafka's CSV writer does: if it has more than 24 characters, or contains a character
// that sorts before '-', such as a space, a quote or a comma. It also quotes other white space, which a reader would
// trim.
func csvField(s string) string {
	const longest = 24
	needsQuotes := func(r rune) bool { return r < '-' || unicode.IsSpace(r) }
	if len([]rune(s)) <= longest && !strings.ContainsFunc(s, needsQuotes) {
		return s
	}
	return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
}
