package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/human"
)

// maxShortages ends an operation that keeps planning a move for which there turns out to be no room.
const maxShortages = 4

// protectDisks cancels the moves that no longer fit. They return to the queue, since another directory may have room.
func (e *execution) protectDisks(ctx context.Context, s *snapshot) error {
	running := filter(e.activeMoves(), s.running.includes)
	speed := e.throttle
	if speed != unlimited {
		for _, l := range e.foreignLimits(running, s) {
			speed = max(speed, l.rate)
		}
	}
	shortages := s.shortages(running, speed)
	var moves []move
	for _, a := range e.active {
		if found, short := shortages[idOf(a.move)]; a.short.exceeds(spaceTimeout, short) || found.urgent {
			moves = append(moves, a.move)
			a.state = moveUnconfirmed
		}
	}
	if moves == nil {
		return nil
	}
	canceled, refused, err := e.cancelMoves(ctx, moves)
	for _, m := range moves { // a request that has failed may still have taken effect
		for _, id := range adding(m) {
			e.expectDeletion(findBroker(s.brokers, id))
		}
	}
	for _, id := range idsOf(canceled) {
		e.out.warn(fmt.Sprintf("canceled the move of %s, because %s", id.String(), shortages[id]))
		if shortages[id].certain {
			e.countShortage(id)
		} else {
			e.stepwise[id] = true
		}
	}
	for id, reason := range refused {
		e.out.notice(id, "%v, although %s", reason, shortages[id])
	}
	return err
}

// expectDeletion makes the next plan wait until a broker has deleted a canceled replica.
func (e *execution) expectDeletion(b *broker) {
	delay, err := b.deleteDelay()
	if err != nil {
		e.out.notice(err.Error(), "not waiting for the space of canceled replicas, because %v", err)
	} else if at := time.Now().Add(delay + propagationTimeout); at.After(e.freedAt) {
		e.freedAt = at
	}
}

func (e *execution) countShortage(id partitionID) {
	if e.shortages[id]++; e.shortages[id] >= maxShortages {
		e.fail(fmt.Errorf("not enough disk space for %s after %d attempts: check the log directories with kafka-log-dirs",
			id.String(), maxShortages))
	}
}

// missingBrokers returns the brokers that are down and without which a move cannot complete. A move that lowers the
// replication factor needs all replicas that stay.
func missingBrokers(v *view, m move) []int32 {
	needed := adding(m)
	if len(m.To) < len(m.From) {
		needed = m.To
	}
	return slices.DeleteFunc(slices.Clone(needed), v.alive)
}

// nextBatch returns the candidates that can start now, and the directories that their new replicas must use. It sorts
// those that cannot start into three lists:
//   - dropped: the replicas have changed or a destination is cordoned, so the move needs a new plan.
//   - tooLarge: the move would not fit even if each directory had its own volume.
//   - waiting: the move does not fit beside the moves to other directories that may share a volume.
func (e *execution) nextBatch(s *snapshot, candidates []move) (batch []move, _ map[destination][]partitionID) {
	if e.failure != nil {
		e.queue = nil
		return nil, nil
	}
	vanished := func(a *activeMove) bool { return a.state.expectedToRun() && !s.running.includes(a.move) }
	if slices.ContainsFunc(e.active, vanished) {
		return nil, nil // someone may have canceled it
	}
	var dropped, waiting, tooLarge []partitionID
	destinations := map[destination][]partitionID{}
	cordoned := func(id int32) bool { return findBroker(s.brokers, id).Cordoned }
	for _, m := range candidates {
		switch id := idOf(m); {
		case !s.settledOn(id, m.From) || slices.ContainsFunc(adding(m), cordoned):
			dropped = append(dropped, id)
		case len(e.active)+len(batch) < e.maxMoves && len(s.unmeasured(m)) == 0:
			if !s.fitsSeparately(m, e.reserve()) {
				tooLarge = append(tooLarge, id)
				continue
			}
			if e.stepwise[id] {
				m = e.splitMove(s.view, m)
			}
			required, fits := s.admit(m, e.reserve())
			if !fits && len(e.active)+len(batch) == 0 {
				m = e.splitMove(s.view, m)
				required, fits = s.admit(m, e.reserve())
			}
			if !fits {
				waiting = append(waiting, id)
				continue
			}
			batch = append(batch, m)
			for _, d := range required {
				destinations[d] = append(destinations[d], id)
			}
		}
	}
	idle := len(e.active)+len(batch) == 0
	if idle && waiting != nil {
		e.out.notice("volume", "waiting for moves that someone else started, because they may need the same disk space "+
			"as %s", human.List(sortedNames(waiting)))
	}
	stuck := idle && tooLarge != nil
	if stuck {
		e.out.notice("space", "waiting for disk space for %s", human.List(sortedNames(tooLarge)))
	}
	if e.noRoom.exceeds(spaceTimeout, stuck) {
		dropped = append(dropped, tooLarge...)
		for _, id := range tooLarge {
			e.countShortage(id)
		}
	}
	e.dequeue(dropped)
	e.outdated = e.outdated || dropped != nil
	return batch, destinations
}

// splitMove reduces a queued move to one new replica, and leaves the others to the next plan. The free space then shows
// whether their brokers share a volume.
func (e *execution) splitMove(v *view, m move) move {
	if len(adding(m)) < 2 {
		return m
	}
	step := v.firstStep(m)
	e.queue[slices.IndexFunc(e.queue, func(queued move) bool { return idOf(queued) == idOf(m) })] = step
	e.progress.bytes -= m.Bytes - step.Bytes
	e.outdated = true
	return step
}

func (e *execution) dequeue(ids []partitionID) {
	e.queue = slices.DeleteFunc(e.queue, func(m move) bool { return slices.Contains(ids, idOf(m)) })
}
