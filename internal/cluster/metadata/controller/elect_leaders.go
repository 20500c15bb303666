package controller

import (
	"errors"
	"slices"

	"tidemark/internal/kafka/metadata"
)

// ElectLeaders runs preferred or unclean leader elections (KIP-460). Its result is a [PartitionResults].
type ElectLeaders struct {
	Type   int8 // 0 is preferred, 1 is unclean; other values are rejected
	Topics []TopicPartitions
	All    bool // all partitions, ignoring Topics; the result omits partitions that need no election
	// The active controller of a cluster fills in Brokers for an unclean election.
	Brokers map[int32]BrokerLogs
}

// TopicPartitions lists partitions of one topic.
type TopicPartitions struct {
	Topic      string
	Partitions []int32
}

func (c ElectLeaders) decide(d *decider) (any, error) {
	if len(c.Topics) == 0 && !c.All {
		return PartitionResults{}, nil
	}
	if c.Type != 0 && c.Type != 1 {
		return nil, reject(ErrInvalidRequest, "Unknown election type %d", c.Type)
	}
	d.atomic = false
	kind := []electionKind{electPreferred, electUnclean}[c.Type]
	topics := c.Topics
	if c.All {
		topics = nil
		for t := range d.Image.Topics() {
			all := TopicPartitions{Topic: t.Name}
			for id := range t.Partitions() {
				all.Partitions = append(all.Partitions, id)
			}
			topics = append(topics, all)
		}
	}
	var res PartitionResults
	for _, t := range topics {
		out := TopicPartitionsResult{Topic: t.Topic}
		for _, id := range t.Partitions {
			err := d.electLeader(t.Topic, id, kind, c.Brokers)
			if c.All && err != nil && errors.Is(err, ErrElectionNotNeeded) {
				continue
			}
			out.Partitions = append(out.Partitions, PartitionResult{id, err})
		}
		res.Topics = append(res.Topics, out)
	}
	return res, nil
}

func (d *decider) electLeader(topic string, id int32, kind electionKind, brokers map[int32]BrokerLogs) *Error {
	t := d.Image.Topic(topic)
	if t == nil {
		return reject(ErrUnknownTopic, "No such topic as %s", topic)
	}
	p := t.Partition(id)
	switch {
	case p == nil:
		return reject(ErrUnknownTopic, "No such partition as %s-%d", topic, id)
	case !needsElection(p, kind):
		return reject(ErrElectionNotNeeded, "Leader election not needed for topic partition.")
	}
	c := d.newElection(t, id, p)
	c.election = kind
	if kind == electUnclean && d.comparesLogs(p) {
		if best := c.compareLogs(brokers, false).Best; best != metadata.NoLeader {
			c.recoverWith(best)
		}
	}
	if d.change(c) != nil {
		return nil
	}
	if kind == electPreferred {
		return reject(ErrPreferredLeader, "The preferred leader was not available.")
	}
	return reject(ErrEligibleLeaders, "Eligible topic partition leaders are not available.")
}

// maxElections limits one round of periodic elections, so that heartbeats are handled in between.
const maxElections = 1000

// ReviewLeaders runs one round of periodic leader elections. Its result is a bool that is true if more may be needed.
type ReviewLeaders struct {
	// Unclean selects unclean elections for leaderless partitions whose topics allow them. The default is preferred leader
	// elections.
	Unclean bool
}

func (c ReviewLeaders) decide(d *decider) (any, error) {
	d.atomic = false
	kind := electPreferred
	if c.Unclean {
		kind = electUnclean
	}
	for t := range d.Image.Topics() {
		if c.Unclean && !d.uncleanElectionEnabled(t) {
			continue
		}
		for id, p := range t.Partitions() {
			avoided := !leaderless(p) && len(p.Replicas) > 0 && slices.Contains(d.AvoidedLeaders, p.Replicas[0])
			if needsElection(p, kind) && !avoided {
				d.change(partitionChange{topic: t, id: id, partition: p, acceptable: d.isActive, isr: p.ISR, election: kind})
			}
			if len(d.records) == maxElections {
				return true, nil
			}
		}
	}
	return false, nil
}

func needsElection(p *metadata.Partition, kind electionKind) bool {
	if kind == electUnclean {
		return leaderless(p)
	}
	return len(p.Replicas) == 0 || p.Leader != p.Replicas[0]
}
