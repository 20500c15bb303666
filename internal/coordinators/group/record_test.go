package group

import (
	"bytes"
	"encoding/hex"
	"testing"

	"tidemark/internal/coordinators/group/stored"
)

// Any bytes give a value or an error, and what was decoded can be written and decoded again.
func FuzzReplay(f *testing.F) {
	seed := func(key, value string) {
		k, _ := hex.DecodeString(key)
		v, _ := hex.DecodeString(value)
		f.Add(k, v)
	}
	seed("00010001670001740000000000", "0004000000000000000700000000016d000000000000000800")
	seed("0002000167", "00030008636f6e73756d657200000001ffffffff000000000000000500000000")
	f.Add(stored.OffsetKey("g", "t", 0), stored.Commit{Offset: 1, ExpireMs: 5, LeaderEpoch: -1}.AppendTo(nil))
	for _, r := range seedGroup().records() {
		f.Add(r.Key, r.Value)
	}
	pattern := stored.Key{Kind: stored.KindRegex, Group: "g", Regex: "a.*"}
	f.Add(pattern.AppendTo(nil), stored.ResolvedRegex{Topics: []string{"a"}, Version: 1, TimestampMs: 2}.Encode())
	one, shared := stored.Target{topicID("t"): {0}}, newShareGroup(nil, "g")
	f.Add(shared.key(stored.KindShareCurrent, "a"), (&stored.ShareMember{Assigned: one}).EncodeCurrent())
	f.Add(shared.key(stored.KindShareMember, "a"), (&stored.ShareMember{Topics: []string{"t"}}).EncodeMetadata())
	f.Add(shared.key(stored.KindShareStates, ""),
		(&stored.ShareStates{Initializing: one, Initialized: one, Deleting: one}).Encode())
	f.Fuzz(func(t *testing.T, key, value []byte) {
		w := newTestHost()
		w.quiet = true
		if w.m.Replay(ReplayedRecord{ProducerID: noProducer, Key: key, Value: value}) != nil {
			return
		}
		w.m.Loaded()
		for id, g := range w.m.groups {
			if _, err := fetch(w.m, &FetchRequest{Group: id, MemberEpoch: -1, All: true}); err != nil {
				t.Fatal(err)
			}
			if c, ok := g.(*consumerGroup); ok {
				checkConsumerAgain(t, c)
				continue
			}
			c, ok := g.(*classicGroup)
			g.fillStatus(new(Status))
			if !ok || len(c.members) == 0 {
				continue
			}
			assignments := map[string][]byte{}
			for _, one := range c.members {
				assignments[one.id] = one.assignment
			}
			again := c.record(assignments)
			v, err := stored.DecodeClassic(again.Value)
			if err != nil || !bytes.Equal(v.AppendTo(nil), again.Value) {
				t.Fatalf("%x: %v", again.Value, err)
			}
		}
	})
}

// seedGroup is a consumer group with a member of each protocol.
func seedGroup() *consumerGroup {
	c := newConsumer(newTestHost().m, "g")
	one := newConsumerMember("a")
	one.Topics, one.Epoch, one.Assigned = []string{"t"}, 3, stored.OwnedPartitions{topicID("t"): {0: 2, 1: 3}}
	c.put(one)
	two := newConsumerMember("b")
	two.Classic = &stored.ClassicMetadata{SessionTimeoutMs: 6000,
		Protocols: []stored.Protocol{{Name: "range", Metadata: []byte("m")}}}
	two.State, two.Revoking = stored.MemberUnrevoked, stored.OwnedPartitions{topicID("u"): {5: 1}}
	c.put(two)
	c.targets["a"] = stored.Target{topicID("t"): {0, 1, 2}}
	return c
}

// checkConsumerAgain checks that replaying a group's records gives the same group.
func checkConsumerAgain(t *testing.T, c *consumerGroup) {
	t.Helper()
	again := newTestHost()
	again.quiet = true
	for _, r := range c.records() {
		if err := again.m.Replay(ReplayedRecord{ProducerID: noProducer, Key: r.Key, Value: r.Value}); err != nil {
			t.Fatalf("%x %x: %v", r.Key, r.Value, err)
		}
	}
	d := again.m.groups[c.id].(*consumerGroup)
	for id, m := range c.members {
		n := d.members[id]
		if n == nil || !sameMetadata(n, m) || !n.Assigned.Same(m.Assigned) || !n.Revoking.Same(m.Revoking) {
			t.Fatalf("member %+v became %+v", m, n)
		}
	}
}

// Compaction can remove the record in which a member gave a partition up, so that the new owner is replayed first.
func TestReplayKeepsThePartitionOfItsNewOwner(t *testing.T) {
	c := newConsumer(newTestHost().m, "g")
	c.put(&stored.ConsumerMember{ID: "old", Epoch: 2, Assigned: stored.OwnedPartitions{topicID("t"): {0: 2}}})
	c.put(&stored.ConsumerMember{ID: "new", Epoch: 3, Assigned: stored.OwnedPartitions{topicID("t"): {0: 3}}})
	c.remove("old")
	if !c.isHeld(topicID("t"), 0) {
		t.Error("a third member could get the partition")
	}
	c.remove("new")
	if c.isHeld(topicID("t"), 0) {
		t.Error("no member can get the partition")
	}
}
