package controller

import (
	"slices"

	"tidemark/internal/kafka/metadata"
)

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

// FenceBroker fences a broker whose session has expired. Its result is a bool that is false if there was nothing to do.
type FenceBroker struct {
	BrokerID    int32
	BrokerEpoch int64
	// Late lists the brokers whose heartbeats are overdue. They may have failed together with this one.
	Late []int32
}

func (c FenceBroker) decide(d *decider) (any, error) {
	d.atomic = false
	b := d.Image.Broker(c.BrokerID)
	if b == nil || b.Epoch != c.BrokerEpoch || b.Fenced {
		return false, nil
	}
	d.late = c.Late
	d.fence(b)
	return true, nil
}
