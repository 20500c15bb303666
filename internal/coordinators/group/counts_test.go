package group

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"tidemark/internal/coordinators/group/stored"
)

// checkCounts compares the counts of all groups with their members.
func checkCounts(t *testing.T, m *StateMachine) {
	t.Helper()
	for id, g := range m.groups {
		var got, want any
		switch g := g.(type) {
		case *consumerGroup:
			got, want = g.counts, recount(g.members)
		case *shareGroup:
			topics := counts{}
			for _, one := range g.members {
				for _, topic := range one.Topics {
					topics[topic]++
				}
			}
			got, want = g.topics, topics
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("group %s has the counts %+v, want %+v", id, got, want)
		}
	}
}

func recount(members map[string]*stored.ConsumerMember) consumerCounts {
	c := newConsumerCounts()
	for _, m := range members {
		for _, topic := range m.Topics {
			c.topics[topic]++
		}
		if m.Pattern() != "" {
			c.patterns[m.Pattern()]++
		}
		if m.Classic == nil && m.Epoch == staticLeaveEpoch {
			c.absent++
		}
		if m.Assignor != nil {
			c.assignors[*m.Assignor]++
		}
		if m.Classic != nil {
			c.classics++
			for _, name := range protocolNames(m.Classic.Protocols) {
				c.protocols[name]++
			}
		}
	}
	return c
}

// Members of both protocols reuse a few ids and instance ids, so that they replace each other and convert the group.
func TestCountsFollowRandomChangesOfMembers(t *testing.T) {
	kinds := map[string]bool{}
	for seed := range seeds(t, 20) {
		w, rng := newTestHost(), rand.New(rand.NewPCG(seed, 3))
		w.quiet = true
		w.config.ConsumerAssignors = []string{UniformAssignor, RangeAssignor}
		for _, name := range simulatedTopics {
			w.setTopic(name, 2)
		}
		for range 300 {
			w.lose = rng.IntN(10) == 0
			changeMembers(t, w, rng)
			checkCounts(t, w.m)
			if c, ok := w.m.groups["g"].(*consumerGroup); ok && c.counts.classics > 0 {
				kinds["mixed"] = true
			} else if g := w.m.groups["g"]; g != nil {
				kinds[g.kind()] = true
			}
		}
	}
	if len(kinds) != 3 {
		t.Errorf("the group was only %v", kinds)
	}
}

func changeMembers(t *testing.T, w *testHost, rng *rand.Rand) {
	sometimes := func(values ...string) *string {
		if rng.IntN(2) == 0 {
			return nil
		}
		return &values[rng.IntN(len(values))]
	}
	id, instanceID := fmt.Sprint("m", rng.IntN(4)), sometimes("i", "j")
	topics := simulatedTopics[rng.IntN(len(simulatedTopics)):]
	switch rng.IntN(8) {
	case 0:
		w.restart()
	case 1:
		w.advance(rng.Int64N(30_000))
	case 2, 3:
		protocol := stored.Protocol{Name: []string{"range", "sticky"}[rng.IntN(2)], Metadata: subscribed(topics[0])}
		_ = w.write(w.m.Join(&JoinRequest{Group: "g", InstanceID: instanceID, SessionTimeoutMs: 60_000,
			RebalanceTimeoutMs: 5000, ProtocolType: ConsumerProtocolType, Protocols: []stored.Protocol{protocol}},
			func(JoinResponse) {}))
	case 4, 5:
		_, write, _ := w.m.ConsumerHeartbeat(&ConsumerHeartbeat{Group: "g", MemberID: id, InstanceID: instanceID,
			Epoch: []int32{leavingEpoch, staticLeaveEpoch}[rng.IntN(2)]})
		_ = w.write(write)
	default:
		before, _ := w.m.groups["g"].(*consumerGroup)
		var epoch int32
		if before != nil {
			epoch = before.epoch
		}
		_, write, _ := w.m.ConsumerHeartbeat(&ConsumerHeartbeat{Group: "g", MemberID: id, InstanceID: instanceID,
			RebalanceTimeoutMs: 5000, Topics: topics, Regex: sometimes("", "t.*", "[uv]"),
			Assignor: sometimes(UniformAssignor, RangeAssignor), Owned: []OwnedPartitions{}})
		_ = w.write(write)
		// The hash of a new epoch comes from the counts that the command has predicted.
		if c, _ := w.m.groups["g"].(*consumerGroup); c != nil && c == before && c.epoch != epoch {
			if want := w.m.hashes.group(w.image, recount(c.members).subscribed(c.regexes)); c.metadataHash != want {
				t.Fatalf("epoch %d has the metadata hash %d, want %d", c.epoch, c.metadataHash, want)
			}
		}
	}
}
