package group

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
)

// TestConsumerSimulation has members of a consumer group work over a net that loses and doubles messages, with a
// coordinator that changes and a log that takes its time, while members come, go and change what they want. No
// partition is ever held by two; and once the net is good, all of them are held by those who want them.
func TestConsumerSimulation(t *testing.T) {
	for seed := range seeds(t, 20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { simulateConsumers(t, seed) })
	}
}

var simulatedTopics = []string{"t", "u", "v"}

func simulateConsumers(t *testing.T, seed uint64) {
	w := newTestHost()
	w.quiet = true
	w.config.ConsumerAssignors = [][]string{{UniformAssignor}, {RangeAssignor}}[seed%2]
	for i, name := range simulatedTopics {
		w.setTopic(name, int32(2+3*i))
	}
	s := &simulation{t: t, w: w, rng: rand.New(rand.NewPCG(seed, 2)), bad: true}
	var all []*consumerClient
	for i := range simulatedMembers {
		c := &consumerClient{s: s, name: fmt.Sprintf("c%d", i), has: map[kafka.UUID][]int32{}}
		if i%3 == 2 {
			instance := fmt.Sprintf("i%d", i)
			c.instanceID = &instance
		}
		all = append(all, c)
		s.after(s.rng.Int64N(10_000), c.start)
	}
	s.also = func() {
		checkConsumers(s, all)
		checkCounts(t, w.m)
		if s.bad && s.rng.IntN(300) == 0 {
			all[s.rng.IntN(len(all))].disturb()
		}
	}
	s.run(badMs)
	s.bad = false
	w.release(nil)
	all[0].stop()
	s.run(goodMs)
	checkSettledConsumers(s, all[1:])
}

// checkConsumers checks that no partition has two owners, either in the coordinator or among clients with a session.
func checkConsumers(s *simulation, clients []*consumerClient) {
	c, ok := s.w.m.groups["g"].(*consumerGroup)
	if !ok {
		return
	}
	holders := map[string]string{}
	for id, m := range c.members {
		for _, held := range []stored.OwnedPartitions{m.Assigned, m.Revoking} {
			for topic, partitions := range held {
				for p := range partitions {
					key := fmt.Sprint(nameOf(topic), p)
					s.require(holders[key] == "", "%s is held by %s and %s", key, holders[key], id)
					holders[key] = id
				}
			}
		}
		_, timed := s.w.timers[timerKey(sessionTimer, "g", id)]
		s.require(timed, "nobody minds member %s", id)
	}
	users := map[string]string{}
	for _, one := range clients {
		if c.members[one.memberID] == nil {
			continue // it is fenced and will learn it
		}
		for topic, partitions := range one.has {
			for _, p := range partitions {
				key := fmt.Sprint(nameOf(topic), p)
				s.require(users[key] == "", "%s is used by %s and %s", key, users[key], one.name)
				users[key] = one.name
			}
		}
	}
	if s.rng.IntN(500) == 0 {
		checkReplay(s, c)
	}
}

// checkReplay checks that replaying the log gives the same group.
func checkReplay(s *simulation, c *consumerGroup) {
	if len(s.w.held) > 0 {
		return
	}
	again := newTestHost()
	again.quiet = true
	for _, r := range s.w.log {
		s.require(again.m.Replay(r) == nil, "record cannot be replayed")
	}
	checkCounts(s.t, again.m)
	d, ok := again.m.groups["g"].(*consumerGroup)
	s.require(ok && d.epoch == c.epoch && d.assignmentEpoch == c.assignmentEpoch && len(d.members) == len(c.members) &&
		maps.EqualFunc(d.targets, c.targets, stored.Target.Same) && maps.Equal(d.static, c.static),
		"log leads to another group")
	for id, m := range c.members {
		n := d.members[id]
		s.require(n != nil && sameMetadata(n, m) && n.Epoch == m.Epoch && n.State == m.State && n.Assigned.Same(m.Assigned) &&
			n.Revoking.Same(m.Revoking), "log leads to another member %s", id)
	}
}

func checkSettledConsumers(s *simulation, alive []*consumerClient) {
	c, ok := s.w.m.groups["g"].(*consumerGroup)
	s.require(ok && len(c.members) == len(alive) && c.stateName() == "Stable", "group is not settled: %v", c)
	wanted := map[string]bool{}
	held := 0
	for _, one := range alive {
		m := c.members[one.memberID]
		s.require(m != nil && m.Epoch == one.epoch, "%s is not at its epoch", one.name)
		for id, partitions := range one.has {
			s.require(slices.Contains(one.topics, nameOf(id)), "%s has a topic that it does not want", one.name)
			held += len(partitions)
			s.require(slices.Equal(partitions, m.Assigned.Target()[id]), "%s has %v", one.name, one.has)
		}
		for _, t := range one.topics {
			wanted[t] = true
		}
	}
	total := 0
	for name := range wanted {
		total += s.w.image.Topic(name).NumPartitions()
	}
	s.require(held == total, "%d of %d partitions are held", held, total)
}

// consumerClient is a consumer of the consumer protocol.
type consumerClient struct {
	s          *simulation
	name       string
	instanceID *string
	memberID   string
	epoch      int32
	topics     []string
	has        map[kafka.UUID][]int32 // what it works on
	dead       bool
	asked      int
	full       bool // send all fields, because a response was lost
	respond    string
	takes      int // of what it has; of several that are in progress the last counts
}

// start begins as a new process: a static member is the same again.
func (c *consumerClient) start() {
	c.asked++
	c.memberID = fmt.Sprintf("%s-%d", c.name, c.asked)
	c.wish()
	c.rejoin()
}

func (c *consumerClient) wish() {
	c.topics = nil
	for _, t := range simulatedTopics {
		if c.s.rng.IntN(3) > 0 {
			c.topics = append(c.topics, t)
		}
	}
	if c.topics == nil {
		c.topics = []string{"t"}
	}
}

func (c *consumerClient) rejoin() {
	c.epoch, c.full = 0, true
	c.drop()
	c.beat()
}

func (c *consumerClient) stop() {
	c.dead = true
	c.drop()
}

// beat sends a heartbeat. It has all fields when the client joins or missed a response, and otherwise only the changes.
func (c *consumerClient) beat() {
	if c.dead {
		return
	}
	c.asked++
	mine := c.asked
	r := &ConsumerHeartbeat{Group: "g", MemberID: c.memberID, Epoch: c.epoch, InstanceID: c.instanceID, ClientID: c.name,
		RebalanceTimeoutMs: -1, NeedsMemberID: true}
	now := fmt.Sprint(c.topics, c.owned())
	if c.full {
		r.RebalanceTimeoutMs = 60_000
	}
	if c.full || now != c.respond {
		r.Topics, r.Owned = slices.Clone(c.topics), c.owned()
	}
	c.respond, c.full = now, true // until it is heard
	c.request(r, func(response ConsumerResponse, err error) {
		if c.asked == mine && !c.dead {
			c.full = false
			c.answered(response, err)
		}
	})
	c.s.after(3000, func() {
		if c.asked == mine {
			c.beat()
		}
	})
}

// request turns a duplicate into a retry, as a real client makes one: it abandons the response to the first request,
// and sends a full heartbeat. The protocol relies on that, because it sends a new assignment only once, and takes
// partitions for revoked as soon as a request does not report them.
func (c *consumerClient) request(r *ConsumerHeartbeat, done func(ConsumerResponse, error)) {
	delivered, mine := false, c.asked
	c.s.send(func() {
		if delivered && r.Epoch >= joiningEpoch {
			if c.asked == mine && c.full {
				c.beat()
			}
			return
		}
		delivered = true
		response, w, err := c.s.w.m.ConsumerHeartbeat(r)
		respond := func(lost error) { c.s.send(func() { done(response, cmp.Or(err, lost)) }) }
		if w == nil {
			respond(nil)
			return
		}
		w.stored = respond
		_ = c.s.w.write(w) // the callback gets the outcome
	})
}

func (c *consumerClient) owned() []OwnedPartitions {
	all := []OwnedPartitions{}
	for _, id := range stored.SortedIDs(c.has) {
		all = append(all, OwnedPartitions{TopicID: id, Partitions: c.has[id]})
	}
	return all
}

func (c *consumerClient) answered(response ConsumerResponse, err error) {
	switch {
	case errors.Is(err, errLost):
		c.full = true
	case errors.Is(err, ErrUnreleasedInstance):
		c.full = true
	case err != nil:
		c.s.require(errors.Is(err, ErrUnknownMember) || errors.Is(err, ErrFencedMemberEpoch) ||
			errors.Is(err, ErrNotFound), "%s: %v", c.name, err)
		c.drop()
		c.s.after(100, c.rejoin)
	default:
		c.epoch = response.Epoch
		if response.Assigned {
			c.take(response.Partitions)
		}
	}
}

// drop gives up everything.
func (c *consumerClient) drop() {
	c.takes++
	clear(c.has)
}

// take uses new partitions at once, so that each later heartbeat reports them. It may give up the others later.
func (c *consumerClient) take(all []OwnedPartitions) {
	for _, t := range all {
		both := slices.Sorted(slices.Values(slices.Concat(c.has[t.TopicID], t.Partitions)))
		c.has[t.TopicID] = slices.Compact(both)
	}
	c.takes++
	mine := c.takes
	c.s.after(c.s.rng.Int64N(2)*c.s.rng.Int64N(2000), func() {
		if c.takes != mine {
			return
		}
		clear(c.has)
		for _, t := range all {
			c.has[t.TopicID] = t.Partitions
		}
	})
}

// disturb changes a client's subscription, or restarts the client with or without leaving the group.
func (c *consumerClient) disturb() {
	switch c.s.rng.IntN(4) {
	case 0, 1:
		c.wish()
		return
	case 2:
		epoch := int32(leavingEpoch)
		if c.instanceID != nil {
			epoch = staticLeaveEpoch
		}
		c.request(&ConsumerHeartbeat{Group: "g", MemberID: c.memberID, Epoch: epoch, InstanceID: c.instanceID,
			RebalanceTimeoutMs: -1, NeedsMemberID: true}, func(ConsumerResponse, error) {})
	}
	c.drop()
	c.asked++
	c.s.after(c.s.rng.Int64N(5000), c.start)
}
