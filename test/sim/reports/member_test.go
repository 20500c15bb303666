//go:build synctests

package reports

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
)

const (
	// pace is the pause between a client's requests: well below the minimum duration.
	pace = minimumDuration / 4
	// longSession outlasts the test.
	longSession = 25 * time.Minute
)

// consume starts a consumer without faults, which reads and commits until the test ends.
func (n *server) consume(t *testing.T, group, topic string, options ...kgo.Opt) {
	client := n.connect(t, append([]kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.SessionTimeout(longSession), kgo.RebalanceTimeout(longSession), kgo.HeartbeatInterval(pace),
		kgo.Balancers(kgo.RangeBalancer()), kgo.AutoCommitInterval(pace), kgo.FetchMaxWait(2 * pace)}, options...)...)
	keep(t, pace, func() { client.PollFetches(t.Context()) })
}

func (n *server) awaitGroup(t *testing.T, group, state string, members int) {
	eventually.NoError(t, func() error {
		described, err := n.adm.DescribeGroups(t.Context(), group)
		if g := described[group]; err == nil && (g.State != state || len(g.Members) != members) {
			return fmt.Errorf("group %s is %s with %d members", group, g.State, len(g.Members))
		}
		return err
	})
}

func (n *server) awaitCommit(t *testing.T, group, topic string, offset int64) {
	eventually.True(t, "a commit of "+group, func() bool {
		offsets, _ := n.adm.FetchOffsets(t.Context(), group)
		committed, found := offsets.Lookup(topic, 0)
		return found && committed.At == offset
	})
}

// member is the only consumer of a group. The test sends each of its requests, and so gives it the fault of a report.
type member struct {
	ctx          context.Context
	client       *kgo.Client
	group, topic string
	partitions   []int32
	session      time.Duration
	userData     []byte

	id         string
	generation int32
}

// join returns a member that holds the partitions, and does nothing yet. Its client id is the group's with "-app".
func (n *server) join(t *testing.T, group, topic string, partitions ...int32) *member {
	m := &member{ctx: t.Context(), client: n.connect(t, kgo.ClientID(group+"-app")), group: group, topic: topic,
		partitions: partitions, session: longSession}
	eventually.NoError(t, m.rejoin)
	return m
}

func (m *member) rejoin() error {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{m.topic}, UserData: m.userData}
	join := kmsg.JoinGroupRequest{Group: m.group, MemberID: m.id, ProtocolType: "consumer",
		SessionTimeoutMillis: int32(m.session.Milliseconds()), RebalanceTimeoutMillis: int32(m.session.Milliseconds()),
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}}
	joined, err := join.RequestWith(m.ctx, m.client)
	if err != nil {
		return err
	}
	switch err := kerr.ErrorForCode(joined.ErrorCode); {
	case errors.Is(err, kerr.MemberIDRequired):
		m.id = joined.MemberID
		return m.rejoin()
	case errors.Is(err, kerr.UnknownMemberID):
		m.id = ""
		return m.rejoin()
	case err != nil:
		return err
	}
	m.generation = joined.Generation
	assignment := kmsg.ConsumerMemberAssignment{
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: m.topic, Partitions: m.partitions}}}
	sync := kmsg.SyncGroupRequest{Group: m.group, MemberID: m.id, Generation: m.generation,
		ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: assignment.AppendTo(nil)}}}
	synced, err := sync.RequestWith(m.ctx, m.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(synced.ErrorCode)
}

// tryCommit commits the same offset for all partitions.
func (m *member) tryCommit(offset int64) error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: m.topic}
	for _, p := range m.partitions {
		topic.Partitions = append(topic.Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: offset, LeaderEpoch: -1})
	}
	request := kmsg.OffsetCommitRequest{Group: m.group, MemberID: m.id, Generation: m.generation,
		Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	committed, err := request.RequestWith(m.ctx, m.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode)
}

func (m *member) commit(t *testing.T, offset int64) {
	eventually.NoError(t, func() error { return m.tryCommit(offset) })
}

// fetch asks node 1 for the same offset of some partitions, and returns what the first of them has.
func (m *member) fetch(offset int64, partitions ...int32) (batches []byte) {
	topic := kmsg.FetchRequestTopic{Topic: m.topic}
	for _, p := range partitions {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p, offset, 1<<20
		topic.Partitions = append(topic.Partitions, wanted)
	}
	request := kmsg.NewPtrFetchRequest()
	request.Topics = append(request.Topics, topic)
	fetched, err := request.RequestWith(m.ctx, m.client.Broker(1))
	if err != nil || len(fetched.Topics) == 0 {
		return nil
	}
	return fetched.Topics[0].Partitions[0].RecordBatches
}

// stay sends heartbeats until the test ends, and with each a fetch if there are partitions to fetch from.
func (m *member) stay(t *testing.T, offset int64, partitions ...int32) {
	keep(t, pace, func() {
		request := kmsg.HeartbeatRequest{Group: m.group, MemberID: m.id, Generation: m.generation}
		_, _ = request.RequestWith(m.ctx, m.client) // the next one follows anyway
		if len(partitions) > 0 {
			m.fetch(offset, partitions...)
		}
	})
}

func (m *member) leave(t *testing.T) {
	request := kmsg.LeaveGroupRequest{Group: m.group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}}
	eventually.NoError(t, func() error {
		_, err := request.RequestWith(m.ctx, m.client)
		return err
	})
}
