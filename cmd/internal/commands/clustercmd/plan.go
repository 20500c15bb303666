package clustercmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"tidemark/cmd/internal/placement"
	"tidemark/internal/base/lists"
	"tidemark/internal/human"
)

// The names of the operations.
const (
	rebalance    = "rebalance"
	decommission = "decommission"
	setFactor    = "set-replication-factor"
)

// operation is what the user asked for. Its lists are sorted.
type operation struct {
	name      string
	topics    []string // all if empty
	allTopics bool
	brokers   []int32
	factor    int
}

// arguments returns the command line that identifies the operation, such as "decommission --broker 4".
func (o operation) arguments() string {
	arguments := o.name
	if o.factor > 0 {
		arguments += fmt.Sprint(" ", o.factor)
	}
	if o.allTopics {
		arguments += " --all-topics"
	}
	for _, topic := range o.topics {
		arguments += " --topic " + topic
	}
	for _, id := range o.brokers {
		arguments += fmt.Sprint(" --broker ", id)
	}
	return arguments
}

func (o operation) covers(topic string) bool {
	return len(o.topics) == 0 || slices.Contains(o.topics, topic)
}

func (o operation) removes(broker int32) bool { return slices.Contains(o.brokers, broker) }

// reserve returns the percentage of a volume that has to stay free for a move to start.
func (o operation) reserve() int64 {
	if o.name == rebalance {
		return placement.RebalanceReserve
	}
	return placement.RequiredReserve
}

// incompletePartitions returns those that keep a decommission or a change of the replication factor from being
// complete.
func (o operation) incompletePartitions(v *view) (ids []partitionID) {
	for id, p := range v.partitions {
		settled := len(p.Replicas) == o.factor && !v.running.has(id)
		if slices.ContainsFunc(p.Replicas, o.removes) || o.factor > 0 && o.covers(id.Topic) && !settled {
			ids = append(ids, id)
		}
	}
	return ids
}

// plan is the planner's result, with loads that count actual instead of preferred leaders.
type plan struct {
	placement.Plan
	blocked   error         // if set, the plan has only the running moves, because the others cannot be planned
	running   []move        // started by an earlier run; Plan.Bytes includes them
	elections []partitionID // partitions that stay in place, and return to their preferred leader
	limits    []foreignLimit
}

func (p *plan) empty() bool { return len(p.Moves)+len(p.running)+len(p.elections) == 0 }

// adding returns the brokers that get a new replica in a move.
func adding(m move) []int32 { return lists.Without(m.To, m.From) }

// plan asks the planner for the remaining moves, and adds those that an earlier run has left running. If there are
// running moves and the planner fails, the plan can have only those; see plan.blocked.
func (o operation) plan(s *snapshot, j journal) (_ *plan, err error) {
	if err := o.checkVisibility(s); err != nil {
		return nil, err
	}
	p, c, topics := new(plan), s.cluster(), o.topics
	if j.command() == o.arguments() || j.command() == "" {
		p.running = findUnfinished(s, j).running
		own := byTopic(idsOf(p.running))
		for i, partition := range c.Partitions {
			c.Partitions[i].Resumed = slices.Contains(own[partition.Topic], partition.Index)
		}
	}
	if j.command() == o.arguments() { // topics and brokers may have disappeared since the operation began
		topics = filter(topics, func(topic string) bool { return slices.Contains(s.topics, topic) })
		for _, id := range o.brokers {
			if b := findBroker(s.brokers, id); b.address == "" {
				c.Brokers = append(c.Brokers, b.Broker)
			}
		}
	}
	switch {
	case len(topics) == 0 && len(o.topics) > 0:
	case o.name == rebalance:
		p.Plan, err = placement.Rebalance(c, topics)
	case o.name == decommission && len(lists.Without(s.live, o.brokers)) == 0:
		err = errors.New("too few brokers: no live broker would remain, so add one first")
	case o.name == decommission:
		p.Plan, err = placement.Decommission(c, o.brokers)
	default:
		p.Plan, err = placement.SetReplicationFactor(c, topics, o.factor)
	}
	// Without the journal, any other error may mean that the running moves belong to another operation.
	if len(p.running) > 0 && err != nil && (j.command() == o.arguments() || errors.Is(err, placement.ErrNoSpace)) {
		p.Plan, p.blocked = placement.Plan{}, err
		for _, b := range c.Brokers {
			p.Brokers = append(p.Brokers, placement.BrokerLoad{Broker: b})
		}
	} else if err != nil {
		return nil, err
	}
	for i, m := range p.running {
		p.running[i].Bytes = s.size(idOf(m)) * int64(len(adding(m)))
		p.Bytes += p.running[i].Bytes
	}
	o.countLoads(p, s)
	return p, checkMoves(p.Moves, s)
}

// countLoads finds the elections, and replaces the planner's loads, which treat running moves as complete and assume
// that the preferred replicas lead.
func (o operation) countLoads(p *plan, s *snapshot) {
	moves := map[partitionID]move{}
	for _, m := range slices.Concat(p.Moves, p.running) {
		moves[idOf(m)] = m
	}
	before, after := map[int32]placement.Load{}, map[int32]placement.Load{}
	count := func(loads map[int32]placement.Load, replicas []int32, leader int32, size int64) {
		for _, id := range replicas {
			load := loads[id]
			load.Replicas++
			load.Bytes += size
			if id == leader {
				load.Leaders++
			}
			loads[id] = load
		}
	}
	for id, state := range s.partitions {
		from, to, leader := state.Replicas, state.Replicas, state.Leader
		m, moved := moves[id]
		switch {
		case moved:
			from, to = m.From, m.To
			if s.alive(to[0]) {
				leader = to[0]
			}
		case s.running.has(id):
			to = s.running[id].To
		case o.name == rebalance && o.covers(id.Topic) && leader >= 0 && leader != to[0] && slices.Contains(state.ISR, to[0]):
			leader = to[0]
			p.elections = append(p.elections, id)
		}
		if i := slices.IndexFunc(to, s.alive); i >= 0 && leader >= 0 && !slices.Contains(to, leader) {
			leader = to[i]
		}
		size := s.size(id)
		count(before, from, state.Leader, size)
		count(after, to, leader, size)
	}
	for i, b := range p.Brokers {
		p.Brokers[i].Before, p.Brokers[i].After = before[b.ID], after[b.ID]
	}
}

// checkVisibility fails if the operation might miss partitions that the user is not allowed to see.
func (o operation) checkVisibility(s *snapshot) error {
	hidden := filter(s.hidden, o.covers)
	if o.name == decommission {
		stored := map[string]bool{}
		for _, id := range o.brokers {
			b := findBroker(s.brokers, id)
			if s.restricted && !b.allLogsKnown {
				return fmt.Errorf("broker %d cannot list all its replicas, and your permissions may hide some of them: "+
					"run the command as a user with Describe permission on all topics", id)
			}
			for log := range b.logs {
				stored[log.Topic] = true
			}
		}
		hidden = filter(hidden, func(topic string) bool { return stored[topic] })
	}
	if len(hidden) > 0 {
		return fmt.Errorf("the operation includes topics on which you lack Describe permission: %s", human.List(hidden))
	}
	return nil
}

// checkMoves applies the rules that depend on configs, which the planner does not know.
func checkMoves(moves []move, s *snapshot) error {
	for _, m := range moves {
		topic := s.configs[m.Topic]
		for _, id := range adding(m) {
			enabled := cmp.Or(findBroker(s.brokers, id).configs.value(tieredStorageKey), "true")
			if topic.value(tieredTopicKey) == "true" && enabled != "true" {
				return fmt.Errorf("topic %s uses tiered storage, but broker %d does not: set %s=true there, or cordon it",
					m.Topic, id, tieredStorageKey)
			}
		}
	}
	return nil
}

// maxBlockedSeconds is well below the time for which producers retry by default.
const maxBlockedSeconds = 10

// checkBlockedWrites rejects a plan that can block writes for long, and adds a warning if it does so briefly. The
// effective min.insync.replicas is capped at the number of replicas, which includes those that are being added.
// Tidemark does not count the target of a partition's only replica.
func (r *runner) checkBlockedWrites(p *plan, s *snapshot) error {
	blocked := filter(p.Moves, func(m move) bool {
		if len(m.From) == 1 && len(adding(m)) == 1 && findBroker(s.brokers, m.From[0]).isTidemark {
			return false
		}
		return len(m.From) < s.minISR(m.Topic) && len(adding(m)) > 0
	})
	if len(blocked) == 0 {
		return nil
	}
	problem := "a partition with fewer replicas than min.insync.replicas rejects writes with acks=all while it moves"
	seconds, cause := r.blockedSeconds(p, blocked, s)
	if seconds < maxBlockedSeconds {
		p.Warnings = append(p.Warnings, problem+", so producers may have to retry: "+human.List(topicsOf(blocked)))
		return nil
	}
	factors := map[string]int{}
	for _, m := range blocked {
		factors[m.Topic] = min(len(m.From), cmp.Or(factors[m.Topic], len(m.From)))
	}
	problem += cause + "; lower min.insync.replicas to the current replication factor first, and restore it afterwards:"
	for _, topic := range topicsOf(blocked) {
		problem += fmt.Sprint("\n  ", r.suggest("kafka-configs", r.bootstrap).Add("--alter").Flag("--topic", topic).
			Flag("--add-config", fmt.Sprint(minISRKey, "=", factors[topic])))
	}
	return errors.New(problem)
}

// blockedSeconds estimates how long some moves of a plan take. They share each rate with the other moves, so even a
// small partition can take as long as the whole plan. If someone else's rate is the limit, cause says so.
func (r *runner) blockedSeconds(p *plan, blocked []move, s *snapshot) (seconds int64, cause string) {
	speed := r.throttle
	if speed == unlimited {
		speed = defaultRate
	}
	seconds = p.Bytes / int64(speed)
	for _, l := range r.foreignLimits(blocked, s) {
		var bytes int64
		for _, m := range slices.Concat(p.Moves, p.running) {
			if l.broker == clusterDefault || slices.Contains(l.side.brokers(m), l.broker) {
				bytes += m.Bytes
			}
		}
		if limited := bytes / int64(max(l.rate, 1)); limited > seconds {
			seconds, cause = limited, fmt.Sprintf(", and someone else has set %s to %s", l.side.rateKey(), l)
		}
	}
	return seconds, cause
}
