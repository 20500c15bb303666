package group

import (
	"strconv"
	"testing"

	"tidemark/internal/coordinators/group/stored"
)

func TestHistoryIsBoundedAndKeepsBusyGroups(t *testing.T) {
	var m StateMachine
	for i := range int32(10 * historyGroups) {
		m.noteRebalance(strconv.Itoa(int(i)), Rebalance{Members: 1})
		m.noteRebalance("busy", Rebalance{Epoch: i, Members: 1})
	}
	all := m.Statuses()
	if busy := all[len(all)-1]; len(all) > 2*historyGroups || len(busy.Rebalances) != historyEvents {
		t.Errorf("%d histories; the last is %+v", len(all), busy)
	}
}

func TestEarlierCommitShowsThePaceOfThePresentRun(t *testing.T) {
	const minute = 60_000
	offsets := offsetTable{}
	commit := func(atMinute, offset int64) OffsetSample {
		offsets.put("g", "t", 0, Offset{Commit: stored.Commit{Offset: offset, CommitMs: atMinute * minute}})
		o, _ := offsets.get("g", "t", 0)
		return o.committed("t", 0).Earlier
	}
	for at := range int64(30) {
		earlier := commit(at, 10*at)
		if span := at - earlier.AtMs/minute; span < min(at, 5) || span >= 10 || earlier.Offset != 10*(at-span) {
			t.Errorf("minute %d: %+v", at, earlier)
		}
	}
	if earlier := commit(31, 7); earlier != (OffsetSample{}) {
		t.Errorf("after a reset: %+v", earlier)
	}
	if earlier := commit(90, 500); earlier != (OffsetSample{}) {
		t.Errorf("after a pause: %+v", earlier)
	}
}

func TestResetsDoNotCountAsReading(t *testing.T) {
	offsets, at := offsetTable{}, int64(0)
	commit := func(leaderEpoch int32) Committed {
		at += 12_000
		offsets.put("g", "t", 0, Offset{Commit: stored.Commit{Offset: at, CommitMs: at, LeaderEpoch: leaderEpoch}})
		o, _ := offsets.get("g", "t", 0)
		return o.committed("t", 0)
	}
	commit(3)
	if c := commit(3); c.MayBeReset || c.Earlier.AtMs == 0 {
		t.Errorf("a consumer: %+v", c)
	}
	if c := commit(-1); c.Earlier.AtMs != 0 {
		t.Errorf("after a reset: %+v", c)
	}
	for repeats := 1; repeats < 2*minRepeats; repeats++ {
		if c := commit(-1); c.MayBeReset != (repeats < minRepeats) {
			t.Errorf("after %d more commits without an epoch: %+v", repeats, c)
		}
	}
}

func TestHistoryKnowsTheLastPause(t *testing.T) {
	var m StateMachine
	for i, members := range []int{1, 0, 0, 2, 3} {
		m.noteRebalance("g", Rebalance{AtMs: int64(1000 * (i + 1)), Epoch: int32(i), Members: members})
	}
	if h := m.Statuses()[0]; h.PauseMs != 2000 || len(h.Rebalances) != 3 {
		t.Errorf("got %+v", h)
	}
}
