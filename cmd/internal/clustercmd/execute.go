package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/await"
	"tidemark/internal/human"
)

const pollInterval = time.Second

// execution runs the moves of one plan, a bounded number at a time.
type execution struct {
	*runner
	queue     []move
	active    []move                   // the moves in the journal
	started   map[partitionID][16]byte // the topic id of each move that this execution has started
	elections []partitionID
	limits    []foreignLimit
	outdated  bool  // the plan was made for another state of the cluster
	failure   error // once it is set, no further move starts
	progress  progress
}

func newExecution(r *runner, p *plan) *execution {
	e := &execution{runner: r, queue: slices.Clone(p.Moves), active: r.journal.moves(), elections: p.elections,
		limits: p.limits, started: map[partitionID][16]byte{}, outdated: len(p.running) > 0}
	for i, m := range e.active {
		if k := slices.IndexFunc(p.running, func(known move) bool { return idOf(known) == idOf(m) }); k >= 0 {
			e.active[i].Bytes = p.running[k].Bytes
		}
	}
	e.progress = progress{moves: len(p.Moves) + len(p.running), bytes: p.Bytes, advancedAt: time.Now()}
	return e
}

func (e *execution) run(ctx context.Context) error {
	defer e.out.endProgress()
	if len(e.active) > 0 {
		if err := e.retry(ctx, e.resume); err != nil {
			return err
		}
	}
	for polls := 1; len(e.queue)+len(e.active) > 0; polls++ {
		before := len(e.queue) + len(e.active)
		if err := e.advance(ctx); err != nil {
			return err
		}
		if len(e.queue)+len(e.active) < before {
			polls = 1 // small partitions move in much less than the longest backoff
		}
		if !await.Sleep(ctx, cli.Backoff(polls)) {
			return ctx.Err()
		}
	}
	if e.failure != nil {
		return e.failure
	}
	return e.retry(ctx, func(ctx context.Context) error { return e.elect(ctx, e.elections) })
}

// resume applies this run's throttle to the moves of an earlier run, and retires those that have ended.
func (e *execution) resume(ctx context.Context) error {
	if err := e.retireEnded(ctx); err != nil {
		return err
	}
	return e.throttleMoves(ctx, e.active)
}

// advance polls the cluster once, retires the moves that have ended, and starts the next ones.
func (e *execution) advance(ctx context.Context) error {
	var v *view
	err := e.retry(ctx, func(ctx context.Context) (err error) {
		v, err = e.observe(ctx, metadataRequest(topicsOf(e.active)), false)
		if err == nil && !slices.Equal(v.live, e.prepared) {
			err = e.prepareBrokers(ctx)
		}
		if err == nil && len(filter(e.active, v.running)) < len(e.active) {
			err = e.retireEnded(ctx)
		}
		return err
	})
	if err != nil {
		return err
	}
	e.reportProgress(ctx, v)
	batch := e.nextBatch(v)
	if len(batch) == 0 {
		return nil
	}
	e.active = append(e.active, batch...)
	return e.retry(ctx, func(ctx context.Context) error { return e.start(ctx, batch) })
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

// nextBatch takes the moves that can start now from the queue.
func (e *execution) nextBatch(v *view) (batch []move) {
	if e.failure != nil {
		e.queue = nil
	}
	e.queue = slices.DeleteFunc(e.queue, func(m move) bool {
		switch {
		case v.targets[idOf(m)] != nil:
			e.outdated = true
		case len(e.active)+len(batch) < e.maxMoves && len(missingBrokers(v, m)) == 0:
			batch = append(batch, m)
		default:
			return false
		}
		return true
	})
	return batch
}

// start records, throttles and starts moves. It skips partitions that have changed since the plan was made, and
// those whose destination has been cordoned since.
func (e *execution) start(ctx context.Context, batch []move) error {
	var entries []edit
	for _, m := range batch {
		entries = append(entries, entryOf(m).add())
	}
	v, err := e.observe(ctx, metadataRequest(topicsOf(batch)), true, entries...)
	if err != nil {
		return err
	}
	s, err := e.readLogsOf(ctx, v, batch)
	if err != nil {
		return err
	}
	cordoned := func(id int32) bool { return findBroker(s.brokers, id).Cordoned }
	batch = filter(batch, func(m move) bool {
		return v.settledOn(idOf(m), m.From) && !slices.ContainsFunc(adding(m), cordoned)
	})
	if err := e.throttleMoves(ctx, batch); err != nil {
		return err
	}
	targets := map[partitionID][]int32{}
	for _, m := range batch {
		targets[idOf(m)], e.started[idOf(m)] = m.To, v.topicIDs[m.Topic]
	}
	rejected, err := e.reassign(ctx, targets)
	for _, m := range batch {
		e.fail(rejected[idOf(m)])
	}
	return err
}

func (e *execution) fail(err error) {
	if err != nil && e.failure == nil {
		e.out.notice("failure", "starting no further moves: %v", err)
	}
	e.failure = cmp.Or(e.failure, err)
}

func (e *execution) retireEnded(ctx context.Context) error {
	v, err := e.observe(ctx, metadataRequest(topicsOf(e.active)), true)
	if err != nil {
		return err
	}
	ended := filter(e.active, func(m move) bool { return !v.running(m) })
	if err := e.retire(ctx, v, ended); err != nil {
		return err
	}
	e.active = filter(e.active, v.running)
	for _, m := range ended {
		topicID, exists := v.topicIDs[m.Topic]
		originalID, started := e.started[idOf(m)]
		switch id := idOf(m); {
		case v.settledOn(id, m.To):
			e.result.Moves++
			e.result.Bytes += m.Bytes
		case started && exists && topicID == originalID:
			e.fail(fmt.Errorf("someone else canceled or replaced the reassignment of %s", id.String()))
		default:
			e.outdated = true
		}
	}
	return nil
}

// retire elects the leaders of moves that have ended, and removes their throttles and journal entries. A throttle must
// not outlast its move, because the traffic of an in-sync replica would count against the rate of the others.
func (r *runner) retire(ctx context.Context, v *view, ended []move) error {
	err := r.elect(ctx, idsOf(filter(ended, func(m move) bool {
		return v.settledOn(idOf(m), m.To) && v.partitions[idOf(m)].Leader != m.To[0]
	})))
	if err == nil {
		err = r.editLists(ctx, kmsg.IncrementalAlterConfigOpSubtract, ended)
	}
	if err != nil {
		return err
	}
	var entries []entry
	for _, m := range ended {
		entries = append(entries, entryOf(m))
	}
	return r.commit(ctx, removals(entries...)...)
}

func (r *runner) elect(ctx context.Context, ids []partitionID) error {
	unavailable, err := r.electPreferred(ctx, ids)
	if len(unavailable) > 0 {
		r.out.warn("the preferred leader is down or out of sync, so another replica leads " +
			human.List(sortedNames(unavailable)))
	}
	return err
}
