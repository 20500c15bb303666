package groups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
)

func (c *client) describeShare(ctx context.Context, id string) (describedGroup, error) {
	request := kmsg.NewPtrShareGroupDescribeRequest()
	request.GroupIDs = []string{id}
	g := kmsg.ShareGroupDescribeResponseGroup{ErrorCode: codeMissing}
	_, node, err := callCoordinator(ctx, c, "describeShareGroups", id, request,
		func(r *kmsg.ShareGroupDescribeResponse) int16 {
			if len(r.Groups) > 0 {
				g = r.Groups[0]
			}
			return g.ErrorCode
		})
	d := describedGroup{id: id, state: g.GroupState, coordinator: node, epoch: &g.GroupEpoch,
		assignmentEpoch: &g.AssignmentEpoch}
	for _, m := range g.Members {
		member := describedMember{id: m.MemberID, client: m.ClientID, host: m.ClientHost, epoch: &m.MemberEpoch}
		for _, t := range m.Assignment.TopicPartitions {
			member.assigned = appendPartitions(member.assigned, t.Topic, t.Partitions)
		}
		d.members = append(d.members, member)
	}
	return d, cmp.Or(err, groupFailure(g.ErrorCode, g.ErrorMessage))
}

// shareOffset is the progress of a share group in a partition. Negative values mean unknown.
type shareOffset struct {
	cli.Partition
	leaderEpoch, start, lag int64
}

// shareOffsets fetches all start offsets of a share group, in the iteration order of a Java HashMap.
func (c *client) shareOffsets(ctx context.Context, id string) (all []shareOffset, err error) {
	request := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	request.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: id}}
	g := kmsg.DescribeShareGroupOffsetsResponseGroup{ErrorCode: codeMissing}
	_, _, err = callCoordinator(ctx, c, "describeShareGroupOffsets", id, request,
		func(r *kmsg.DescribeShareGroupOffsetsResponse) int16 {
			if len(r.Groups) > 0 {
				g = r.Groups[0]
			}
			return g.ErrorCode
		})
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			partition := cli.Partition{Topic: t.Topic, ID: p.Partition}
			switch {
			case p.ErrorCode != 0 && c.needsAllOffsets:
				return nil, unreadableOffset(partition, p.ErrorCode)
			case p.ErrorCode != 0:
				c.env.Log("WARN", "org.apache.kafka.clients.admin.internals.ListShareGroupOffsetsHandler",
					fmt.Sprintf("[AdminClient clientId=adminclient-1] Skipping return offset for %s due to error %d: %s.",
						cli.PartitionName(partition), p.ErrorCode, cli.OrNull(p.ErrorMessage)))
			case p.StartOffset < 0:
				all = append(all, shareOffset{partition, -1, -1, -1})
			default:
				all = append(all, shareOffset{partition, int64(p.LeaderEpoch), p.StartOffset, p.Lag})
			}
		}
	}
	cli.HashOrderBy(all, 0, func(o shareOffset) uint32 { return o.Hash() })
	return all, cmp.Or(err, groupFailure(g.ErrorCode, g.ErrorMessage))
}

func (c *groupsCommand) showShare(ctx context.Context, g describedGroup) error {
	if !c.members.Has() && !c.state.Has() {
		return c.showShareOffsets(ctx, g.id)
	}
	switch g.state {
	case "Dead":
		c.printError("Share group '"+g.id+"' does not exist.", nil)
	case "Empty":
		fmt.Fprintln(c.env.Stderr, "\nShare group '"+g.id+"' has no active members.")
	}
	if c.state.Has() {
		c.printTable(stateRow(g, g.coordinator.String()), growingColumn("GROUP"), coordinatorColumn, fixedColumn("STATE", 15),
			verboseColumn("GROUP-EPOCH", 12), verboseColumn("ASSIGNMENT-EPOCH", 17), fixedColumn("#MEMBERS", 0))
		return nil
	}
	slices.SortFunc(g.members, func(a, b describedMember) int { return strings.Compare(a.id, b.id) })
	var rows [][]string
	for _, m := range g.members {
		assignment := ""
		if len(m.assigned) > 0 {
			assignment = assignmentText(m.assigned)
		}
		rows = append(rows, []string{g.id, m.id, m.host, m.client, strconv.Itoa(len(m.assigned)), numberOrAbsent(m.epoch),
			assignment})
	}
	if rows != nil {
		c.printTable(rows, growingColumn("GROUP"), growingColumn("CONSUMER-ID"), growingColumn("HOST"),
			growingColumn("CLIENT-ID"),
			fixedColumn("#PARTITIONS", 12), verboseColumn("MEMBER-EPOCH", 13), fixedColumn("ASSIGNMENT", 0))
	}
	return nil
}

func (c *groupsCommand) showShareOffsets(ctx context.Context, id string) error {
	offsets, err := c.shareOffsets(ctx, id)
	if err != nil {
		return runtimeFailure(cli.ExecutionFailure(err))
	}
	if len(offsets) == 0 {
		fmt.Fprintln(c.env.Stdout, "\nShare group '"+id+"' has no offset information.")
		return nil
	}
	slices.SortFunc(offsets, func(a, b shareOffset) int { return comparePartitions(a.Partition, b.Partition) })
	var rows [][]string
	for _, o := range offsets {
		rows = append(rows, []string{id, o.Topic, numberCell(int64(o.ID)), numberCell(o.leaderEpoch),
			numberCell(o.start), numberCell(o.lag)})
	}
	c.printTable(rows, growingColumn("GROUP"), growingColumn("TOPIC"), fixedColumn("PARTITION", 10),
		verboseColumn("LEADER-EPOCH", 13), fixedColumn("START-OFFSET", 13), fixedColumn("LAG", 0))
	return nil
}

// resetShare resets the start offsets of a single share group, which need not exist yet.
func (c *groupsCommand) resetShare(ctx context.Context) error {
	id, err := c.group.Value()
	if err != nil {
		return err
	}
	g, err := c.describeShare(ctx, id)
	plan := resetPlan{group: id, exists: err == nil}
	if err == nil && !g.inactive() {
		err = cli.BadArgument("Share group '%s' is not empty.", id)
	}
	if f := cli.AsFailure(err); f != nil && f.Code != codeGroupNotFound {
		fmt.Fprintln(c.env.Stderr, f.Message)
		return &cli.Exit{Code: 1}
	}
	if _, err := c.readTarget(ctx, []string{id}); err != nil {
		return err
	}
	if err := c.planGroup(ctx, &plan); err != nil {
		return err
	}
	if err := c.carryOut(ctx, plan); err != nil {
		return err
	}
	c.printPlans([]resetPlan{plan})
	return nil
}

// setShareOffsets sets the start offsets of a share group. A group-level error counts as a failure of every partition.
// Otherwise the error has the code of the first partition that failed. noOffset is also the protocol's start offset for
// a partition that the group has not read yet.
func (c *client) setShareOffsets(ctx context.Context, id string, offsets []targetOffset) error {
	request := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	request.GroupID = id
	index := map[string]int{}
	for _, o := range offsets {
		i, ok := index[o.Topic]
		if !ok {
			i = len(request.Topics)
			index[o.Topic] = len(request.Topics)
			request.Topics = append(request.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: o.Topic})
		}
		request.Topics[i].Partitions = append(request.Topics[i].Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: o.ID, StartOffset: o.offset})
	}
	response, _, err := callCoordinator(ctx, c, "alterShareGroupOffsets", id, request,
		func(r *kmsg.AlterShareGroupOffsetsResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	code := response.ErrorCode
	var failed []cli.Partition
	for i := 0; code != 0 && i < len(offsets); i++ {
		failed = append(failed, offsets[i].Partition)
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 && response.ErrorCode == 0 {
				code = cmp.Or(code, p.ErrorCode)
				failed = append(failed, cli.Partition{Topic: t.Topic, ID: p.Partition})
			}
		}
	}
	if response.ErrorCode != 0 && response.ErrorMessage != nil {
		c.env.Advise("the broker says: %s", *response.ErrorMessage)
	}
	return alterFailure(code, failed)
}

// deleteShareOffsets deletes the state of whole topics.
func (c *groupsCommand) deleteShareOffsets(ctx context.Context) error {
	request := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	var err error
	if request.GroupID, err = c.group.Value(); err != nil {
		return err
	}
	topics := slices.Compact(slices.Sorted(slices.Values(c.topic.Values())))
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic})
	}
	response, _, err := callCoordinator(ctx, &c.client, "deleteShareGroupOffsets", request.GroupID, request,
		func(r *kmsg.DeleteShareGroupOffsetsResponse) int16 { return r.ErrorCode })
	if err == nil {
		err = groupFailure(response.ErrorCode, response.ErrorMessage)
	}
	var first *cli.Failure
	failed := false
	var rows [][]string
	for _, topic := range topics {
		f := cli.AsFailure(err)
		status := "Successful"
		if f == nil {
			f = deletedTopicFailure(response, topic)
		}
		if f != nil {
			first = cmp.Or(first, f)
			failed = failed || !c.alreadyDeleted(ctx, request.GroupID, topic, f)
			status = "Error: " + f.Message
		}
		rows = append(rows, []string{topic, status})
	}
	switch {
	case first == nil || first.Code == kerr.TopicAuthorizationFailed.Code || first.Code == cli.CodeUnknownTopic:
	case isGroupError(first.Code):
		c.printErrorIf(failed, first.Message, nil)
	default:
		c.printError("Encounter some unknown error: "+first.String(), nil)
	}
	c.printTable(rows, growingColumn("TOPIC"), fixedColumn("STATUS", 0))
	if failed {
		return &cli.Exit{Code: 1}
	}
	return nil
}

// alreadyDeleted reports whether f only means that a share group has no offsets in an existing topic.
func (c *groupsCommand) alreadyDeleted(ctx context.Context, id, topic string, f *cli.Failure) bool {
	if f.Code == cli.CodeUnknownTopic {
		names, _ := c.admin.TopicNames(ctx, false)
		return slices.Contains(names, topic)
	}
	return f.Code == codeGroupNotFound && c.allAbsent(ctx, id)
}

func deletedTopicFailure(r *kmsg.DeleteShareGroupOffsetsResponse, topic string) *cli.Failure {
	for _, t := range r.Topics {
		if t.Topic == topic {
			return cli.APIFailure(t.ErrorCode, t.ErrorMessage)
		}
	}
	return cli.BadArgument("Offset deletion result for topic \"%s\" was not included in the response", topic)
}
