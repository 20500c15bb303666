package coordinator

import (
	"slices"
	"testing"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// join adds the member "c-id" to a classic group.
func (w *groupFixture) join(id string, got *responses) {
	w.Join(&group.JoinRequest{Group: id, ClientID: "c", SessionTimeoutMs: 10_000, RebalanceTimeoutMs: 60_000,
		ProtocolType: "other", Protocols: []stored.Protocol{{Name: "p"}}}, func(r group.JoinResponse) { got.add(r.Err) })
}

func (w *groupFixture) sync(id string, got *responses) {
	w.Sync(&group.SyncRequest{Group: id, MemberID: "c-id", Generation: 1}, func(r group.SyncResponse) { got.add(r.Err) })
}

func (w *groupFixture) joinConsumerGroup(got *responses) {
	w.ConsumerHeartbeat(&group.ConsumerHeartbeat{Group: "g", MemberID: "a", Topics: []string{"d"},
		Owned: []group.OwnedPartitions{}}, errorTo[group.ConsumerResponse](got))
}

// expectStates compares the states of all groups.
func (w *groupFixture) expectStates(want ...string) {
	w.t.Helper()
	var states []string
	var got responses
	w.List(group.Filter{}, func(all []group.Listed, err error) {
		got.add(err)
		for _, l := range all {
			states = append(states, l.State)
		}
	})
	w.settle(w.t)
	got.expect(w.t, nil)
	if !slices.Equal(states, want) {
		w.t.Fatalf("the groups are %q, want %q", states, want)
	}
}

func TestSyncGroupWaitsUntilTheAssignmentIsReplicated(t *testing.T) {
	for want, event := range map[error]func(*groupFixture){
		nil:               func(w *groupFixture) { w.log.commit() },
		ErrNotAvailable:   func(w *groupFixture) { w.pass(t, defaultWriteTimeout) },
		ErrNotCoordinator: func(w *groupFixture) { w.Close() },
	} {
		w, got := newGroupFixture(t), new(responses)
		w.join("g", got)
		w.pass(t, 0)
		got.expect(t, nil)
		w.log.behind = true
		w.sync("g", got)
		w.pass(t, time.Second)
		got.expect(t)
		event(w)
		w.settle(t)
		got.expect(t, want)
	}
}

func TestUnloadFailsAWaitingJoinGroup(t *testing.T) {
	w, got := newGroupFixture(t), new(responses)
	w.join("g", got)
	w.settle(t)
	w.runtime.Resign(0)
	w.settle(t)
	got.expect(t, ErrNotCoordinator)
}

func TestRemovalOfAnExpiredMemberIsRetriedAfterALoad(t *testing.T) {
	w, got := newGroupFixture(t), new(responses)
	w.joinConsumerGroup(got)
	w.settle(t)
	got.expect(t, nil)
	w.runtime.Elect(0, 1, w.log)
	w.log.reject = replica.ErrNotEnoughReplicas
	w.pass(t, time.Minute)
	w.expectStates("Stable")
	w.log.reject = nil
	w.pass(t, time.Second)
	w.expectStates("Empty")
}

func TestFailedWritesLeaveTheOffsets(t *testing.T) {
	w, got := newGroupFixture(t), new(responses)
	w.commitOffset(kafka.UUID{1}, 1, -1)
	w.settle(t)
	w.log.reject = replica.ErrNotEnoughReplicas
	r := &group.CommitRequest{Group: "g", Generation: -1, Topics: []group.CommitTopic{
		{Topic: "d", Partitions: []group.CommitPartition{{Offset: 2}}}}}
	w.Commit(r, errorTo[[]error](got))
	w.CommitTransactional(r, Transaction{ProducerID: 7}, errorTo[[]error](got))
	w.EndTransaction(0, Marker{Producer: txn.Producer{ID: 7}, Commit: true}, got.add)
	w.DeleteOffsets("g", []group.TopicPartitions{{Topic: "d", Partitions: []int32{0}}}, errorTo[[]error](got))
	w.Delete("g", got.add)
	w.joinConsumerGroup(got)
	w.settle(t)
	got.expect(t, repeatError(ErrNotAvailable, 6)...)
	w.expectOffset(1)
}

func TestOffsetFetchDoesNotReturnAnUnreplicatedCommit(t *testing.T) {
	w, got := newGroupFixture(t), new(responses)
	w.log.behind = true
	w.commitOffset(kafka.UUID{1}, 1, -1)
	w.Fetch(&group.FetchRequest{Group: "g", All: true}, new(fetchedOffsets), got.add)
	w.settle(t)
	got.expect(t)
	w.log.commit()
	w.settle(t)
	got.expect(t, nil)
}

// Offsets without a group would never expire.
func TestGroupStaysIfItsOffsetsCannotBeExpired(t *testing.T) {
	w := newGroupFixture(t)
	partitions := make([]group.CommitPartition, tombstoneBatchBytes/8) // their tombstones need several batches
	for i := range partitions {
		partitions[i].Partition = int32(i)
	}
	w.Commit(&group.CommitRequest{Group: "g", Generation: -1,
		Topics: []group.CommitTopic{{Topic: "d", Partitions: partitions}}}, func([]error, error) {})
	w.settle(t)
	next := replica.ErrNotEnoughReplicas
	w.log.before = func() { w.log.reject, next = next, nil }
	w.pass(t, time.Hour)
	w.expectStates("Empty")
	w.pass(t, time.Hour)
	w.expectStates()
	w.expectOffset(-1)
}

func TestDeletedTopicLosesItsOffsets(t *testing.T) {
	w := newGroupFixture(t)
	w.commitOffset(kafka.UUID{1}, 1, -1)
	w.TopicsDeleted([]group.DeletedTopic{{Name: "d", ID: kafka.UUID{1}}})
	w.expectOffset(-1)
}

func TestErrorsOfTheGroupReachTheClient(t *testing.T) {
	w, got := newGroupFixture(t), new(responses)
	w.joinConsumerGroup(got)
	w.Delete("g", got.add)
	w.Describe("g", errorTo[group.Description](got))
	w.Leave("other", nil, errorTo[[]error](got))
	w.settle(t)
	got.expect(t, nil, group.ErrNotEmpty, group.ErrNotFound, group.ErrUnknownMember)

	r := &group.CommitRequest{Group: "g", MemberID: "b", Generation: 2}
	w.Commit(r, errorTo[[]error](got))
	w.CommitTransactional(r, Transaction{}, errorTo[[]error](got))
	w.Heartbeat("g", "b", nil, 2, got.add)
	w.Fetch(&group.FetchRequest{Group: "g", MemberID: &r.MemberID}, new(fetchedOffsets), got.add)
	w.ConsumerHeartbeat(&group.ConsumerHeartbeat{Group: "g", MemberID: "b", Epoch: 2},
		errorTo[group.ConsumerResponse](got))
	w.settle(t)
	got.expect(t, repeatError(group.ErrUnknownMember, 5)...)
}

func TestGroupRequestsThatReachNoShard(t *testing.T) {
	w, got := newGroupFixture(t), new(responses)
	expect := func(id string, want, wantOfSync, wantOfHeartbeat error) {
		t.Helper()
		w.join(id, got)
		w.Leave(id, nil, errorTo[[]error](got))
		w.CommitTransactional(&group.CommitRequest{Group: id}, Transaction{}, errorTo[[]error](got))
		w.DeleteOffsets(id, nil, errorTo[[]error](got))
		w.DescribeConsumers(id, errorTo[group.ConsumerDescription](got))
		w.DescribeStreams(id, errorTo[group.StreamsDescription](got))
		w.AlterShareOffsets(id, nil, errorTo[[]error](got))
		w.DeleteShareOffsets(id, nil, errorTo[[]group.ShareDeletion](got))
		got.expect(t, repeatError(want, 8)...)
		w.sync(id, got)
		got.expect(t, wantOfSync)
		w.Heartbeat(id, "a", nil, 1, got.add)
		got.expect(t, wantOfHeartbeat)
	}
	w.runtime.Elect(0, 1, w.log)
	expect("", group.ErrInvalidGroupID, group.ErrInvalidGroupID, group.ErrInvalidGroupID)
	expect("g", ErrLoading, group.ErrRebalance, nil)
	w.List(group.Filter{}, errorTo[[]group.Listed](got))
	w.Statuses("", errorTo[[]group.Status](got))
	got.expect(t, ErrLoading, ErrLoading)

	w.ConsumerHeartbeat(&group.ConsumerHeartbeat{}, errorTo[group.ConsumerResponse](got))
	w.ShareHeartbeat(&group.ShareHeartbeat{}, errorTo[group.ConsumerResponse](got))
	w.StreamsHeartbeat(&group.StreamsHeartbeat{}, errorTo[group.StreamsResponse](got))
	got.expect(t, repeatError(group.ErrInvalidRequest, 3)...)
	w.EndTransaction(0, Marker{Producer: txn.Producer{ID: txn.NoProducerID}}, got.add)
	w.EndTransaction(0, Marker{Producer: txn.Producer{Epoch: txn.NoProducerEpoch}}, got.add)
	got.expect(t, ErrCannotWrite, ErrCannotWrite)

	w.o.Image = metadata.NewImage
	expect("g", ErrNotCoordinator, ErrNotCoordinator, ErrNotCoordinator)
	w.Close()
	w.expectStates()
}

func TestStableGroupOutlivesTheTimersOfItsRebalance(t *testing.T) {
	w, got := newGroupFixture(t), new(responses)
	w.join("g", got)
	w.pass(t, 0)
	w.log.reject = replica.ErrNotEnoughReplicas
	w.sync("g", got) // its failure starts the rebalance timer
	w.settle(t)
	w.log.reject = nil
	w.Join(&group.JoinRequest{Group: "g", MemberID: "c-id", SessionTimeoutMs: 1 << 20, RebalanceTimeoutMs: 60_000,
		ProtocolType: "other", Protocols: []stored.Protocol{{Name: "p"}}}, func(r group.JoinResponse) { got.add(r.Err) })
	w.Sync(&group.SyncRequest{Group: "g", MemberID: "c-id", Generation: 2}, func(r group.SyncResponse) { got.add(r.Err) })
	w.pass(t, 2*time.Minute)
	got.expect(t, nil, ErrNotAvailable, nil, nil)
	w.expectStates("Stable")
}
