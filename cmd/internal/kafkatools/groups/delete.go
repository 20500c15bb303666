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

// deleteGroups deletes the selected groups and prints the outcome. With --delete-all-internal-topics, it looks up the
// topics of a group first, because the group's topology is deleted with it.
func (c *groupsCommand) deleteGroups(ctx context.Context) error {
	ids, err := c.groupIDs(ctx)
	if err != nil {
		return err
	}
	ids = hashOrder(slices.Compact(slices.Sorted(slices.Values(ids))))
	errs, err := c.undeletable(ctx, ids)
	if err != nil {
		return err
	}
	rejected := len(errs)
	var deleted, failed []string
	topics := map[string][]string{}
	for _, id := range ids {
		if errs[id] == nil && c.allInternalTopics.Has() {
			topics[id] = c.internalTopics(ctx, id)
		}
		if errs[id] == nil {
			errs[id] = c.deleteGroup(ctx, id)
		}
		if errs[id] == nil {
			deleted = append(deleted, id)
		} else {
			failed = append(failed, id)
		}
	}
	report := c.deleteWithGroups(ctx, deleted, topics)
	if failed == nil {
		fmt.Fprintf(c.env.Stdout, "Deletion of requested %s groups (%s) was successful.\n%s", c.groupType,
			cmp.Or(quoted(deleted), c.groupType.pick("", "", "''")), report)
		return nil
	}
	c.printErrorIf(!c.allAbsent(ctx, failed...), "Deletion of some "+string(c.groupType)+" groups failed:", nil)
	if c.groupType == shareGroups && rejected > 0 {
		hashOrderOfCopy(failed, rejected)
	}
	for _, id := range failed {
		fmt.Fprintln(c.env.Stdout, "* Group '"+id+"' could not be deleted due to: "+cli.AsFailure(errs[id]).String())
	}
	if deleted != nil {
		fmt.Fprintf(c.env.Stdout, "\nThese %s groups were deleted successfully: %s%s\n%s", c.groupType, quoted(deleted),
			c.groupType.pick("", "", "."), report)
	}
	return nil
}

// allAbsent reports whether no group of any type has one of these ids. That takes two requests, because a description
// does not find a group of another type, and a list omits the groups that the user may not describe.
func (c *groupsCommand) allAbsent(ctx context.Context, ids ...string) bool {
	groups, errs := c.describeAll(ctx, ids)
	for i, err := range errs {
		if f := cli.AsFailure(err); f != nil && f.Code != codeGroupNotFound || f == nil && groups[i].state != "Dead" {
			return false
		}
	}
	listed, err := c.fetchAllGroups(ctx, nil, nil)
	return err == nil && !slices.ContainsFunc(listed, func(g listedGroup) bool { return slices.Contains(ids, g.id) })
}

func quoted(ids []string) string {
	if len(ids) == 0 {
		return ""
	}
	return "'" + strings.Join(ids, "', '") + "'"
}

// undeletable returns an error for each group that the share and streams tools reject without sending DeleteGroups. The
// broker would delete a group of any type.
func (c *groupsCommand) undeletable(ctx context.Context, ids []string) (map[string]error, error) {
	errs := map[string]error{}
	if c.groupType == consumerGroups {
		return errs, nil
	}
	listed, err := c.fetchGroups(ctx, nil, nil)
	if err != nil {
		return nil, runtimeFailure(cli.ExecutionFailure(err))
	}
	for _, id := range ids {
		i := slices.IndexFunc(listed, func(g listedGroup) bool { return g.id == id })
		name := kindName(string(c.groupType)) + " group '" + id + "'"
		switch {
		case i < 0:
			errs[id] = cli.BadArgument("Group '%s' %sis not a %s group.", id,
				c.groupType.pick("", "", "does not exist or "), c.groupType)
		case listed[i].state == "Dead":
			errs[id] = cli.Fail("java.lang.IllegalStateException", "%s group state is DEAD.", name)
		case listed[i].state != "Empty":
			errs[id] = cli.APIFailure(kerr.NonEmptyGroup.Code, new(name+" is not EMPTY."))
		}
	}
	return errs, nil
}

func (c *groupsCommand) deleteGroup(ctx context.Context, id string) error {
	request := kmsg.NewPtrDeleteGroupsRequest()
	request.Groups = []string{id}
	code := func(r *kmsg.DeleteGroupsResponse) int16 {
		if len(r.Groups) == 0 {
			return -1
		}
		return r.Groups[0].ErrorCode
	}
	response, _, err := callCoordinator(ctx, &c.client, "deleteConsumerGroups", id, request, code)
	if err != nil {
		return err
	}
	return groupFailure(code(response), nil)
}

// deletedOffset is the result for one partition. The partition number is -1 if the topic does not exist.
type deletedOffset struct {
	cli.Partition
	err error
}

func (c *groupsCommand) deleteGroupOffsets(ctx context.Context) error {
	id, err := c.group.Value()
	if err != nil {
		return err
	}
	var partitions []cli.Partition
	var missing []string
	if c.groupType == streamsGroups && c.allTopics.Has() {
		partitions, err = c.allPartitions(ctx, id)
	} else {
		partitions, missing, err = c.topicArguments(ctx)
	}
	if err != nil {
		return err
	}
	var outcomes []deletedOffset
	for _, topic := range missing {
		outcomes = append(outcomes, deletedOffset{cli.Partition{Topic: topic, ID: -1},
			cli.APIFailure(cli.CodeUnknownTopic, nil)})
	}
	deleted, overall, err := c.deleteOffsetsOf(ctx, id, partitions)
	if err != nil {
		return err
	}
	c.printDeletion(ctx, id, overall)
	c.printDeleted(append(outcomes, deleted...))
	if len(missing) > 0 {
		return &cli.Exit{Code: 1}
	}
	return nil
}

// deleteOffsetsOf deletes offsets, and returns an outcome for each partition. overall is the group-level error, or else
// the first partition-level error.
func (c *client) deleteOffsetsOf(ctx context.Context, id string, partitions []cli.Partition,
) (outcomes []deletedOffset, overall *cli.Failure, err error) {
	request := kmsg.NewPtrOffsetDeleteRequest()
	request.Group = id
	for _, p := range partitions {
		i := slices.IndexFunc(request.Topics, func(t kmsg.OffsetDeleteRequestTopic) bool { return t.Topic == p.Topic })
		if i < 0 {
			t := kmsg.NewOffsetDeleteRequestTopic()
			t.Topic = p.Topic
			request.Topics = append(request.Topics, t)
			i = len(request.Topics) - 1
		}
		partition := kmsg.NewOffsetDeleteRequestTopicPartition()
		partition.Partition = p.ID
		request.Topics[i].Partitions = append(request.Topics[i].Partitions, partition)
	}
	response, _, err := callCoordinator(ctx, c, "deleteConsumerGroupOffsets", id, request,
		func(r *kmsg.OffsetDeleteResponse) int16 { return r.ErrorCode })
	if err != nil {
		return nil, nil, err
	}
	overall = cli.APIFailure(response.ErrorCode, nil)
	for _, p := range partitions {
		outcome := deletedOffset{Partition: p}
		if overall != nil && response.ErrorCode != 0 {
			outcome.err = overall
		} else if f := cli.APIFailure(deletedCode(response, p), nil); f != nil {
			outcome.err = f
			if overall == nil {
				overall = f
			}
		}
		outcomes = append(outcomes, outcome)
	}
	return outcomes, overall, nil
}

// deletedCode returns the error code for p, or -1 (UNKNOWN_SERVER_ERROR) if the response omits it.
func deletedCode(r *kmsg.OffsetDeleteResponse, p cli.Partition) int16 {
	for _, t := range r.Topics {
		for _, partition := range t.Partitions {
			if t.Topic == p.Topic && partition.Partition == p.ID {
				return partition.ErrorCode
			}
		}
	}
	return -1
}

// isGroupError reports whether an OffsetDelete error code applies to the whole group.
func isGroupError(code int16) bool {
	const invalidGroup, groupForbidden, notEmpty = 24, 30, 68
	return code == invalidGroup || code == codeGroupNotFound || code == groupForbidden || code == notEmpty
}

// printDeletion prints the overall result of the deletion.
func (c *groupsCommand) printDeletion(ctx context.Context, id string, overall *cli.Failure) {
	const subscribed, topicForbidden = 86, 29
	if overall == nil {
		fmt.Fprintln(c.env.Stdout, "Request succeeded for deleting offsets from group "+id+".")
		return
	}
	switch {
	case isGroupError(overall.Code):
		c.printErrorIf(overall.Code != codeGroupNotFound || !c.allAbsent(ctx, id), overall.Message, nil)
	case overall.Code == subscribed || overall.Code == topicForbidden || overall.Code == cli.CodeUnknownTopic:
		c.printError("Encountered some partition-level error, see the follow-up details.", nil)
	default:
		c.printError("Encountered some unknown error: "+cli.CodeName(overall.Code), nil)
	}
}

func (c *groupsCommand) printDeleted(outcomes []deletedOffset) {
	slices.SortFunc(outcomes, func(a, b deletedOffset) int {
		name := func(o deletedOffset) string { return o.Topic + strconv.Itoa(int(o.ID)) }
		return cmp.Compare(name(a), name(b))
	})
	var topic columnWidth
	for _, o := range outcomes {
		topic.add(o.Topic)
	}
	line := func(name, partition, status string) {
		fmt.Fprintf(c.env.Stdout, "\n%-*s %-10s %-15s", topic.width(), name, partition, status)
	}
	line("TOPIC", "PARTITION", "STATUS")
	for _, o := range outcomes {
		partition, status := absent, "Successful"
		if o.ID >= 0 {
			partition = strconv.Itoa(int(o.ID))
		}
		if o.err != nil {
			status = "Error: " + cli.AsFailure(o.err).String()
		}
		line(o.Topic, partition, status)
	}
	fmt.Fprintln(c.env.Stdout)
}
