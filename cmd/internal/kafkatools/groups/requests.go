package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/wire"
)

// client sends the requests that the tools of this package share.
type client struct {
	env      *cli.Env
	admin    *cli.Admin
	settings cli.Properties
	// configName is the client config file on the command line, if there is one.
	configName string
	// needsAllOffsets makes a request for a group's offsets fail if one of them is unreadable, instead of omitting it.
	needsAllOffsets bool

	checkedOffsets map[cli.OffsetResult]bool // see explainMarkers
	checkedStarts  map[cli.Partition]bool    // see explainDeletedStart
}

// describedGroup is a group as its coordinator describes it.
type describedGroup struct {
	id, state, assignor    string
	coordinator            coordinatorNode
	epoch, assignmentEpoch *int32 // nil for a classic group
	members                []describedMember
	streams                *kmsg.StreamsGroupDescribeResponseGroup // topology and members of a streams group
}

func (g describedGroup) inactive() bool { return g.state == "Empty" || g.state == "Dead" }

// coordinatorNode is the broker that coordinates a group.
type coordinatorNode struct {
	id, port int32
	host     string
}

func (n coordinatorNode) String() string { return fmt.Sprintf("%s:%d  (%d)", n.host, n.port, n.id) }

type describedMember struct {
	id, instance, client, host string
	rack                       *string
	assigned, target           []cli.Partition
	epoch                      *int32 // nil in a classic group
	upgraded                   *bool  // whether the member uses the consumer protocol; nil if unknown
}

// Error codes that the tool handles.
const (
	codeGroupNotFound      = 69
	codeUnsupportedVersion = 35
	codeMissing            = -1 // the response omits the group
)

// coordinator finds the broker that coordinates a group. call is the name of the operation in Kafka's admin client,
// such as "describeConsumerGroups", which appears in error messages.
func (c *client) coordinator(ctx context.Context, call, group string) (coordinatorNode, error) {
	var node coordinatorNode
	var failure error
	for range cli.Attempts(ctx, c.admin.Timeout()) {
		request := kmsg.NewPtrFindCoordinatorRequest()
		request.CoordinatorKey, request.CoordinatorKeys = group, []string{group}
		response, err := cli.Send[*kmsg.FindCoordinatorResponse](ctx, c.admin, call+"(api=FIND_COORDINATOR)", request)
		if err != nil {
			return coordinatorNode{}, err
		}
		code, message := response.ErrorCode, response.ErrorMessage
		node = coordinatorNode{response.NodeID, response.Port, response.Host}
		if len(response.Coordinators) > 0 {
			found := response.Coordinators[0]
			code = found.ErrorCode
			message = found.ErrorMessage
			node = coordinatorNode{found.NodeID, found.Port, found.Host}
		}
		if code == kerr.GroupAuthorizationFailed.Code {
			message = new("FindCoordinator request for groupId `CoordinatorKey(idValue='" + group +
				"', type=GROUP)` failed due to authorization failure")
		}
		if failure = groupFailure(code, message); !cli.IsTemporary(failure) {
			break
		}
	}
	return node, failure
}

// groupFailure converts an error code to a failure, or to nil for 0. It treats an empty message as null.
func groupFailure(code int16, message *string) error {
	if message != nil && *message == "" {
		message = nil
	}
	if f := cli.APIFailure(code, message); f != nil {
		return f
	}
	return nil
}

// callCoordinator sends a request to a group's coordinator, and retries while the coordinator is moving or loading.
// call names the operation in error messages, and code extracts the group's error code from a response. The caller must
// still check that code, because err covers only finding and reaching the coordinator.
func callCoordinator[R kmsg.Response](ctx context.Context, c *client, call, group string,
	request kmsg.Request, code func(R) int16) (response R, node coordinatorNode, err error) {
	for range cli.Attempts(ctx, c.admin.Timeout()) {
		if node, err = c.coordinator(ctx, call, group); err != nil {
			return response, node, err
		}
		response, err = cli.SendToLeader[R](ctx, c.admin, node.id, call, request)
		moved := errors.Is(err, cli.ErrBrokerGone) || err == nil && coordinatorMoved(code(response))
		if !moved {
			break
		}
	}
	return response, node, err
}

// coordinatorMoved reports whether an error code calls for finding the coordinator again.
func coordinatorMoved(code int16) bool {
	const loading, notAvailable, notCoordinator = 14, 15, 16
	return code == loading || code == notAvailable || code == notCoordinator
}

// describeAll describes groups in the order in which Kafka's tool processes them. The errors have the same indexes as
// the groups.
func (c *groupsCommand) describeAll(ctx context.Context, ids []string) ([]describedGroup, []error) {
	describe := c.describeConsumerGroup
	switch c.groupType {
	case shareGroups:
		describe = c.describeShare
	case streamsGroups:
		describe = c.describeStreams
	}
	ids = hashOrder(slices.Compact(slices.Sorted(slices.Values(ids))))
	if c.groupType != consumerGroups {
		// The share and streams tools iterate over a copy of the admin client's map of results, as returned by
		// DescribeShareGroupsResult.describedGroups. The copy can have another capacity, and the first sort still decides
		// the order within each of its buckets.
		hashOrderOfCopy(ids, len(ids))
	}
	groups, errs := make([]describedGroup, len(ids)), make([]error, len(ids))
	for i, id := range ids {
		groups[i], errs[i] = describe(ctx, id)
		groups[i].id = id
	}
	return groups, errs
}

// hashOrder sorts names into the iteration order of a Java HashMap, and returns them.
func hashOrder(names []string) []string {
	cli.HashOrder(names, 0, func(name string) string { return name })
	return names
}

// hashOrderOfCopy is like hashOrder, for a copy of a map with n entries. Java derives the copy's capacity from n.
func hashOrderOfCopy(names []string, n int) {
	cli.HashOrder(names, n*4/3+1, func(name string) string { return name })
}

const describeCall = "describeConsumerGroups"

// describeConsumerGroup tries ConsumerGroupDescribe first, and falls back to DescribeGroups for a classic group.
func (c *client) describeConsumerGroup(ctx context.Context, id string) (describedGroup, error) {
	request := kmsg.NewPtrConsumerGroupDescribeRequest()
	request.Groups = []string{id}
	response, node, err := callCoordinator(ctx, c, describeCall, id, request,
		func(r *kmsg.ConsumerGroupDescribeResponse) int16 { return firstCode(r.Groups) })
	switch {
	case err != nil && strings.Contains(cli.AsFailure(err).Class, "UnsupportedVersion"):
		return c.describeClassic(ctx, id)
	case err != nil:
		return describedGroup{}, err
	case len(response.Groups) == 0:
		return describedGroup{}, groupFailure(codeMissing, nil)
	}
	g := response.Groups[0]
	switch g.ErrorCode {
	case 0:
		return fromConsumerGroup(g, node), nil
	case codeGroupNotFound, codeUnsupportedVersion:
		d, err := c.describeClassic(ctx, id)
		if err == nil || cli.AsFailure(err).Code != g.ErrorCode {
			return d, err
		}
		// For a share or streams group, the first response has the more helpful error message.
	}
	return describedGroup{}, groupFailure(g.ErrorCode, g.ErrorMessage)
}

func firstCode(groups []kmsg.ConsumerGroupDescribeResponseGroup) int16 {
	if len(groups) == 0 {
		return codeMissing
	}
	return groups[0].ErrorCode
}

func fromConsumerGroup(g kmsg.ConsumerGroupDescribeResponseGroup, node coordinatorNode) describedGroup {
	d := describedGroup{id: g.Group, state: g.State, assignor: g.AssignorName, coordinator: node, epoch: &g.Epoch,
		assignmentEpoch: &g.AssignmentEpoch}
	for _, m := range g.Members {
		member := describedMember{id: m.MemberID, client: m.ClientID, host: m.ClientHost, epoch: &m.MemberEpoch,
			assigned: assignedPartitions(m.Assignment), target: assignedPartitions(m.TargetAssignment), rack: m.RackID}
		if m.InstanceID != nil {
			member.instance = *m.InstanceID
		}
		if m.MemberType >= 0 {
			upgraded := m.MemberType == 1
			member.upgraded = &upgraded
		}
		d.members = append(d.members, member)
	}
	return d
}

func assignedPartitions(a kmsg.Assignment) (all []cli.Partition) {
	for _, t := range a.TopicPartitions {
		all = appendPartitions(all, t.Topic, t.Partitions)
	}
	return all
}

func appendPartitions(all []cli.Partition, topic string, ids []int32) []cli.Partition {
	for _, id := range ids {
		all = append(all, cli.Partition{Topic: topic, ID: id})
	}
	return all
}

func (c *client) describeClassic(ctx context.Context, id string) (describedGroup, error) {
	request := kmsg.NewPtrDescribeGroupsRequest()
	request.Groups = []string{id}
	g := kmsg.DescribeGroupsResponseGroup{ErrorCode: codeMissing}
	_, node, err := callCoordinator(ctx, c, describeCall, id, request, func(r *kmsg.DescribeGroupsResponse) int16 {
		if len(r.Groups) > 0 {
			g = r.Groups[0]
		}
		return g.ErrorCode
	})
	if err != nil {
		return describedGroup{}, err
	}
	if err := groupFailure(g.ErrorCode, g.ErrorMessage); err != nil {
		return describedGroup{}, err
	}
	if g.ProtocolType != "" && g.ProtocolType != consumerProtocolType {
		return describedGroup{}, cli.BadArgument("GroupId %s is not a consumer group (%s).", id, g.ProtocolType)
	}
	d := describedGroup{id: id, state: g.State, assignor: g.Protocol, coordinator: node}
	for _, m := range g.Members {
		member := describedMember{id: m.MemberID, client: m.ClientID, host: m.ClientHost,
			assigned: classicPartitions(m.MemberAssignment)}
		if m.InstanceID != nil {
			member.instance = *m.InstanceID
		}
		d.members = append(d.members, member)
	}
	return d, nil
}

// classicPartitions reads the assignment of a consumer:
//
//	int16 version | [] { STRING topic, [] int32 partition } | BYTES? user data
func classicPartitions(assignment []byte) (all []cli.Partition) {
	const smallestTopic, partitionBytes = 2 + 4, 4
	r := wire.NewReader(assignment)
	r.Int16()
	for range max(0, r.ArrayLen(smallestTopic)) {
		topic := r.Str()
		for range max(0, r.ArrayLen(partitionBytes)) {
			all = append(all, cli.Partition{Topic: topic, ID: r.Int32()})
		}
	}
	if r.Err() != nil {
		return nil
	}
	return all
}

type committedOffset struct {
	cli.Partition
	offset      int64
	leaderEpoch int32 // -1 if unknown
}

func partitionsOf(committed []committedOffset) []cli.Partition {
	partitions := make([]cli.Partition, len(committed))
	for i, o := range committed {
		partitions[i] = o.Partition
	}
	return partitions
}

// committedOffsets fetches all committed offsets of a group, in the iteration order of a Java HashMap.
func (c *client) committedOffsets(ctx context.Context, id string) ([]committedOffset, error) {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = id
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group = id
	request.Groups = append(request.Groups, group)
	response, _, err := callCoordinator(ctx, c, "listConsumerGroupOffsets", id, request,
		func(r *kmsg.OffsetFetchResponse) int16 { return fetchedGroup(r).ErrorCode })
	if err != nil {
		return nil, runtimeFailure(cli.ExecutionFailure(err))
	}
	g := fetchedGroup(response)
	if err := groupFailure(g.ErrorCode, nil); err != nil {
		return nil, runtimeFailure(cli.ExecutionFailure(err))
	}
	topicName, err := c.topicNames(ctx, g)
	if err != nil {
		return nil, err
	}
	var all []committedOffset
	for _, t := range g.Topics {
		if topicName(t) == "" { // the topic was deleted between the two requests
			continue
		}
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 && c.needsAllOffsets {
				return nil, unreadableOffset(cli.Partition{Topic: topicName(t), ID: p.Partition}, p.ErrorCode)
			}
			if p.Offset >= 0 && p.ErrorCode == 0 {
				all = append(all, committedOffset{cli.Partition{Topic: topicName(t), ID: p.Partition}, p.Offset, p.LeaderEpoch})
			}
		}
	}
	cli.HashOrderBy(all, 0, func(o committedOffset) uint32 { return o.Partition.Hash() })
	return all, nil
}

func unreadableOffset(p cli.Partition, code int16) error {
	f := cli.APIFailure(code, nil)
	f.Message = "The group's offset in " + cli.PartitionName(p) + " cannot be read: " + f.Message
	return f
}

// fetchedGroup returns the result for the single requested group, from any version of the response.
func fetchedGroup(r *kmsg.OffsetFetchResponse) kmsg.OffsetFetchResponseGroup {
	if len(r.Groups) > 0 {
		return r.Groups[0]
	}
	g := kmsg.NewOffsetFetchResponseGroup()
	g.ErrorCode = r.ErrorCode
	for _, t := range r.Topics {
		topic := kmsg.NewOffsetFetchResponseGroupTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			partition := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			partition.Partition = p.Partition
			partition.Offset = p.Offset
			partition.LeaderEpoch = p.LeaderEpoch
			partition.ErrorCode = p.ErrorCode
			topic.Partitions = append(topic.Partitions, partition)
		}
		g.Topics = append(g.Topics, topic)
	}
	return g
}

// topicNames returns a function that gives the name of a topic in the response, which may have only the topic's id. The
// name is empty if the metadata does not list that id.
func (c *client) topicNames(ctx context.Context, g kmsg.OffsetFetchResponseGroup,
) (func(kmsg.OffsetFetchResponseGroupTopic) string, error) {
	var ids []kafka.UUID
	for _, t := range g.Topics {
		if t.Topic == "" {
			ids = append(ids, t.TopicID)
		}
	}
	byID, err := c.admin.NamesOf(ctx, ids)
	if err != nil {
		return nil, err
	}
	return func(t kmsg.OffsetFetchResponseGroupTopic) string {
		if t.Topic != "" {
			return t.Topic
		}
		return byID[t.TopicID]
	}, nil
}
