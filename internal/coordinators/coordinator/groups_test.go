package coordinator

import (
	"testing"
	"time"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// groupFixture is a group coordinator on a log in memory. Commands wait in its queue until the test settles them.
type groupFixture struct {
	*machinery
	*Groups
	t   *testing.T
	log *memLog
}

func newGroupFixture(t *testing.T) *groupFixture {
	w := &groupFixture{machinery: newMachinery(), t: t, log: newMemLog()}
	image := testImage(t, map[string]int{kafka.OffsetsTopic: 1})
	config := group.Config{RetentionMs: 1 << 40, MaxSize: 10, MaxSessionTimeoutMs: 1 << 20,
		ConsumerMaxSize: 10, ShareMaxSize: 10, ConsumerAssignors: []string{group.UniformAssignor}}
	session := func(string) group.ConsumerConfig { return group.ConsumerConfig{SessionTimeoutMs: 10_000} }
	w.Groups = NewGroups(GroupsOptions{Machine: group.Options{Config: func() group.Config { return config },
		NewID: func() string { return "id" }, ConsumerConfig: session, ShareConfig: session},
		Image: func() *metadata.Image { return image }, Clock: w.clock, Timer: w.timer, Go: w.run, ExpireEvery: time.Hour})
	w.runtime.Elect(0, 0, w.log)
	w.settle(t)
	return w
}

func (w *groupFixture) commitOffset(topicID kafka.UUID, offset, retentionMs int64) {
	w.Commit(&group.CommitRequest{Group: "g", Generation: -1, RetentionMs: retentionMs, Topics: []group.CommitTopic{
		{Topic: "d", TopicID: topicID, Partitions: []group.CommitPartition{{Offset: offset, CommitMs: -1}}}}},
		func(_ []error, err error) {
			if err != nil {
				w.t.Error(err)
			}
		})
}

// queueExpiry lets the timer of the next check ring, but does not run the check.
func (w *groupFixture) queueExpiry() {
	w.settle(w.t)
	w.now = w.now.Add(time.Hour)
	w.nextTimer(w.now).f()
}

// expectOffset also checks the log, by loading it again.
func (w *groupFixture) expectOffset(want int64) {
	w.t.Helper()
	for epoch := range int32(2) {
		w.runtime.Elect(0, epoch, w.log)
		w.settle(w.t)
		got := int64(-2)
		var fetched fetchedOffsets
		w.Fetch(&group.FetchRequest{Group: "g", Topics: []group.TopicPartitions{{Topic: "d", Partitions: []int32{0}}}},
			&fetched, func(err error) {
				if err == nil {
					got = fetched[0].Offset
				}
			})
		w.settle(w.t)
		if got != want {
			w.t.Errorf("after %d more loads: the offset is %d, want %d", epoch, got, want)
		}
	}
}

func TestExpiryLeavesALaterCommit(t *testing.T) {
	w := newGroupFixture(t)
	w.commitOffset(kafka.UUID{1}, 1, 0)
	w.queueExpiry()
	w.commitOffset(kafka.UUID{1}, 2, -1)
	w.settle(t)
	w.expectOffset(2)
}

func TestExpiryLeavesAGroupThatAMemberHasJustJoined(t *testing.T) {
	w := newGroupFixture(t)
	w.commitOffset(kafka.UUID{1}, 1, 0)
	w.queueExpiry()
	w.Join(&group.JoinRequest{Group: "g", SessionTimeoutMs: 1 << 20, RebalanceTimeoutMs: 1 << 20, ProtocolType: "other",
		Protocols: []stored.Protocol{{Name: "p"}}}, func(group.JoinResponse) {})
	w.settle(t)
	members := 0
	w.Describe("g", func(d group.Description, _ error) { members = len(d.Members) })
	w.settle(t)
	if members != 1 {
		t.Errorf("the group has %d members, want 1", members)
	}
}

func TestADeletedTopicLeavesTheOffsetsOfItsSuccessor(t *testing.T) {
	w := newGroupFixture(t)
	w.commitOffset(kafka.UUID{1}, 1, -1)
	w.TopicsDeleted([]group.DeletedTopic{{Name: "d", ID: kafka.UUID{1}}})
	w.commitOffset(kafka.UUID{2}, 2, -1)
	w.settle(t)
	w.expectOffset(2)
}
