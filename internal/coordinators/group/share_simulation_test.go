package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
)

// TestShareSimulation drives a share group through lost writes and responses, failed initializations, changing topics,
// deletions, and restarts from a compacted log. No partition is assigned without state, and once
// the faults end, every member reads and every partition is read.
func TestShareSimulation(t *testing.T) {
	for seed := range seeds(t, 100) {
		s := &shareSimulation{t: t, seed: seed, w: newTestHost(), rng: rand.New(rand.NewPCG(seed, 0)),
			epochs: map[string]int32{}, stored: map[kafka.TopicIDPartition]bool{}}
		s.w.quiet, s.w.consumers.AssignmentIntervalMs = true, int32(seed%2)*1000
		for range 300 {
			s.step()
			s.check()
		}
		s.settle()
	}
}

type shareSimulation struct {
	t      *testing.T
	seed   uint64
	w      *testHost
	rng    *rand.Rand
	topics []string                        // that exist; a name is used only once
	made   int                             // topics so far
	epochs map[string]int32                // as the members know them
	stored map[kafka.TopicIDPartition]bool // by the share coordinator
}

var simulatedSharers = []string{"a", "b", "c", "d", "e"}

func (s *shareSimulation) require(ok bool, format string, args ...any) {
	if !ok {
		s.t.Fatalf("seed %d: %s", s.seed, fmt.Sprintf(format, args...))
	}
}

func (s *shareSimulation) group() *shareGroup {
	if g, ok := s.w.m.groups["g"].(*shareGroup); ok {
		return g
	}
	return newShareGroup(s.w.m, "g")
}

func (s *shareSimulation) someTopics() []string {
	some := []string{"nowhere"}
	for _, topic := range s.topics {
		if s.rng.IntN(3) > 0 {
			some = append(some, topic)
		}
	}
	return some
}

func (s *shareSimulation) step() {
	w, member := s.w, simulatedSharers[s.rng.IntN(len(simulatedSharers))]
	w.lose = s.rng.IntN(20) == 0
	switch n := s.rng.IntN(30); {
	case n < 12:
		s.beat(member, s.epochs[member], nil)
	case n < 15:
		s.beat(member, s.epochs[member], s.someTopics())
	case n < 16:
		s.beat(member, leavingEpoch, nil)
	case n < 21 && len(w.initializations) > 0:
		s.initialize(s.rng.Int32N(10))
	case n < 25:
		w.advance(s.rng.Int64N(15_000))
	case n < 28:
		s.changeTopics()
	case n < 29:
		s.restart()
	default:
		s.administer()
	}
	w.lose = false
}

func (s *shareSimulation) beat(member string, epoch int32, topics []string) {
	if epoch == joiningEpoch {
		topics = s.someTopics()
	}
	response, task, write, err := s.w.m.ShareHeartbeat(&ShareHeartbeat{Group: "g", MemberID: member, Epoch: epoch,
		Topics: topics})
	if lost := s.rng.IntN(10) == 0; s.w.begin(task, write, err) && !lost || err != nil {
		s.epochs[member] = max(response.Epoch, joiningEpoch)
	}
}

// initialize lets the share coordinator finish the oldest task.
func (s *shareSimulation) initialize(failingPartition int32) {
	for _, p := range s.w.initializations[0].Starts {
		if p.Partition != failingPartition {
			s.stored[p.TopicIDPartition] = true
		}
	}
	s.w.initialized(failingPartition)
}

func (s *shareSimulation) changeTopics() {
	switch i := s.rng.IntN(3); {
	case i >= len(s.topics):
		s.made++
		s.topics = append(s.topics, fmt.Sprint("t", s.made))
		s.w.setTopic(s.topics[len(s.topics)-1], 1+s.rng.Int32N(4))
	case s.rng.IntN(2) == 0:
		s.w.setTopic(s.topics[i], int32(s.w.image.Topic(s.topics[i]).NumPartitions())+1)
	default:
		s.w.dropTopic(s.topics[i], s.rng.IntN(2) == 0)
		s.topics = slices.Delete(s.topics, i, i+1)
	}
}

// restart compacts the beginning of the log, and checks that it still leads to the same group.
func (s *shareSimulation) restart() {
	before, end, dropsTombstones := s.records(), s.rng.IntN(len(s.w.log)+1), s.rng.IntN(2) == 0
	last := map[string]int{}
	for i, r := range s.w.log[:end] {
		last[string(r.Key)] = i
	}
	var kept []ReplayedRecord
	for i, r := range s.w.log {
		if i >= end || last[string(r.Key)] == i && (r.Value != nil || !dropsTombstones) {
			kept = append(kept, r)
		}
	}
	s.w.log, s.w.initializations = kept, nil
	s.w.restart()
	s.require(s.records() == before, "the log turned\n%s\ninto\n%s", before, s.records())
}

func (s *shareSimulation) records() string {
	g := s.group()
	text := fmt.Sprint(g.epoch, g.metadataHash, g.assignmentEpoch, g.assignmentMs, g.targets, g.states)
	for _, one := range g.membersWithout("") {
		text += fmt.Sprint(*one)
	}
	return text
}

// administer empties the group and deletes state. The coordinator may crash before it has finished.
func (s *shareSimulation) administer() {
	w := s.w
	for _, member := range simulatedSharers {
		s.beat(member, leavingEpoch, nil)
	}
	for len(w.initializations) > 0 { // the store keeps the order of the calls for a partition
		s.initialize(-1)
	}
	whole := s.rng.IntN(2) == 0
	all, write := w.m.DeleteShareStates("g")
	if !whole {
		all, write, _ = w.m.DeleteShareOffsets("g", s.someTopics())
	}
	if write == nil || w.write(write) != nil {
		return
	}
	for _, t := range all {
		for _, p := range t.Partitions {
			delete(s.stored, kafka.TopicIDPartition{TopicID: t.TopicID, Partition: p})
		}
	}
	switch {
	case s.rng.IntN(4) == 0:
	case whole:
		_, write = w.m.Delete([]string{"g"})
		_ = w.write(write)
	default:
		_ = w.write(w.m.ShareOffsetsDeleted("g", all))
	}
}

func (s *shareSimulation) check() {
	checkCounts(s.t, s.w.m)
	g := s.group()
	states := g.states.Edit()
	for _, p := range partitionsOf(s.w.image, s.topics) {
		s.require(s.stored[p] || !states.Initialized.Has(p), "%v is listed without state", p)
		for id, one := range g.members {
			s.require(states.Initialized.Has(p) || !one.Assigned.Has(p), "%s has %v, which is not initialized", id, p)
		}
	}
	for id := range g.members {
		_, timed := s.w.timers[timerKey(sessionTimer, "g", id)]
		s.require(timed, "the session of %s never ends", id)
	}
}

// settle ends the faults.
func (s *shareSimulation) settle() {
	round := func() {
		s.w.advance(10_000)
		for _, member := range simulatedSharers {
			epoch := int32(joiningEpoch)
			if one := s.group().members[member]; one != nil {
				epoch = one.Epoch
			}
			s.beat(member, epoch, nil)
		}
		for len(s.w.initializations) > 0 {
			s.initialize(-1)
		}
	}
	for range 8 {
		round()
	}
	g, written := s.group(), len(s.w.log)
	round()
	s.require(len(s.w.log) == written, "a settled group still writes")
	members := g.membersWithout("")
	for _, p := range partitionsOf(s.w.image, subscribedBy(members)) {
		s.require(slices.ContainsFunc(members, func(m *stored.ShareMember) bool { return m.Assigned.Has(p) }),
			"nobody reads %v", p)
	}
	for _, one := range members {
		s.require(len(one.Assigned) > 0 || partitionsOf(s.w.image, one.Topics) == nil, "%s is idle", one.ID)
	}
}
