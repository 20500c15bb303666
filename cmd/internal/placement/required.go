package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/human"
)

// evacuate replaces the replicas on the brokers that are leaving, and returns the partitions that it changed.
func (s *state) evacuate(partitions []*partition) ([]*partition, error) {
	leaving := func(b *broker) bool { return b.leaving }
	changed := filter(partitions, func(p *partition) bool { return slices.ContainsFunc(p.brokers, leaving) })
	if err := requireMovable(changed); err != nil {
		return nil, err
	}
	for _, p := range largestFirst(changed) {
		for _, from := range filter(p.brokers, leaving) {
			to, err := s.destination(p, len(p.brokers))
			if err != nil {
				return nil, err
			}
			s.move(p, from, to)
		}
	}
	return changed, nil
}

func (s *state) resize(partitions []*partition, factor int) error {
	for _, p := range partitions {
		if factor < p.MinISR {
			return fmt.Errorf("replication factor %d is below min.insync.replicas=%d of topic %s: lower that config "+
				"first, or choose a higher factor", factor, p.MinISR, p.Topic)
		}
	}
	if err := requireMovable(partitions); err != nil {
		return err
	}
	for _, p := range largestFirst(partitions) {
		for len(p.brokers) > factor {
			p.removeReplica()
		}
		for len(p.brokers) < factor {
			to, err := s.destination(p, factor)
			if err != nil {
				return err
			}
			p.add(to)
			s.steps++
		}
	}
	displaced := filter(partitions, func(p *partition) bool {
		preferred := s.byID[p.Replicas[0]]
		return p.inSync(preferred) && !p.on(preferred)
	})
	if displaced != nil {
		s.warnf("the plan removes the preferred replica of %s, which can leave the brokers uneven: to avoid that, run a "+
			"preferred leader election first", describe(displaced, "another current leader"))
	}
	return nil
}

func requireMovable(partitions []*partition) error {
	if offline := filter(partitions, (*partition).offline); offline != nil {
		return fmt.Errorf("cannot move %s: start a broker that has the data; if none can return, tidemark why "+
			"explains how to elect another replica or start an empty replacement broker",
			describe(offline, "no leader"))
	}
	if pinned := filter(partitions, func(p *partition) bool { return p.Pinned }); pinned != nil {
		return fmt.Errorf("cannot move %s: wait for the reassignment to complete, or cancel it",
			describe(pinned, "a reassignment in progress"))
	}
	return nil
}

// ErrNoSpace means that a required replica fits on no broker.
var ErrNoSpace = errors.New("not enough disk space")

// destination chooses the broker for a new replica. It fails rather than use a worse rack for lack of space.
func (s *state) destination(p *partition, factor int) (*broker, error) {
	candidates := filter(s.brokers, func(b *broker) bool { return b.eligible() && !p.on(b) })
	if candidates == nil {
		return nil, s.tooFewBrokers(p, factor)
	}
	best := slices.MinFunc(candidates, func(a, b *broker) int {
		return cmp.Or(p.inRack(a, nil)-p.inRack(b, nil), compareBool(p.fitsOn(b), p.fitsOn(a)), p.topic.compareLoad(a, b))
	})
	if !p.fitsOn(best) {
		full := filter(candidates, func(b *broker) bool { return p.inRack(b, nil) == p.inRack(best, nil) })
		return nil, fmt.Errorf("%w for %s (%s) in any log directory of %s, counting the other moves and a reserve of "+
			"%d%%: free some space, add a broker, or use kafka-reassign-partitions, which keeps no reserve", ErrNoSpace, p,
			human.FormatBytes(p.Size), brokerNames(full), RequiredReserve)
	}
	return best, nil
}

func (s *state) tooFewBrokers(p *partition, factor int) error {
	available, remedy := 0, ""
	for _, b := range s.brokers {
		switch {
		case b.leaving:
		case p.on(b):
			available++
		case b.Alive:
			remedy += fmt.Sprintf(", uncordon broker %d", b.ID)
		default:
			remedy += fmt.Sprintf(", start broker %d", b.ID)
		}
	}
	return fmt.Errorf("too few brokers: topic %s needs %d for its replication factor, but only %d would be available: "+
		"add a broker%s, or use a lower replication factor", p.Topic, factor, available, remedy)
}

// removeReplica removes the replica that the partition needs least.
func (p *partition) removeReplica() {
	removed := slices.MinFunc(p.brokers, func(a, b *broker) int {
		return cmp.Or(
			compareBool(a.ID == p.Leader, b.ID == p.Leader),
			compareBool(a.Alive, b.Alive),
			compareBool(p.inSync(a), p.inSync(b)),
			p.inRack(b, nil)-p.inRack(a, nil),
			compareBool(a == p.preferred, b == p.preferred),
			compareBool(a.eligible(), b.eligible()),
			p.topic.compareLoad(b, a))
	})
	p.brokers = filter(p.brokers, func(b *broker) bool { return b != removed })
	p.count(removed, -1)
	if p.preferred == removed {
		p.prefer(slices.MaxFunc(p.brokers, func(a, b *broker) int { return compareBool(p.inSync(a), p.inSync(b)) }))
	}
}
