package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/await"
	"tidemark/internal/base/lists"
	"tidemark/internal/human"
)

const (
	pollInterval = time.Second
	// pollTimeout keeps a broker that does not respond from delaying the checks of the other brokers' disks.
	pollTimeout = 5 * time.Second
)

// stopwatch measures how long a condition has held without interruption.
type stopwatch struct{ since time.Time }

func (w *stopwatch) exceeds(limit time.Duration, holds bool) bool {
	if !holds {
		w.since = time.Time{}
	} else if w.since.IsZero() {
		w.since = time.Now()
	}
	return holds && time.Since(w.since) >= limit
}

// execution runs the moves of one plan, a bounded number at a time.
type execution struct {
	*runner
	queue     []move
	active    []*activeMove
	marked    []string              // the topics that may have marks
	sizes     map[partitionID]int64 // of the partitions that were moving at the last poll
	noRoom    stopwatch             // no move runs, and none fits
	elections []partitionID
	limits    []foreignLimit
	outdated  bool  // the plan was made for another state of the cluster
	failure   error // once it is set, no further move starts
	progress  progress
}

func newExecution(r *runner, p *plan, u unfinished) *execution {
	e := &execution{runner: r, queue: slices.Clone(p.Moves), marked: u.topics, elections: p.elections, limits: p.limits}
	// As in the planner, large partitions go first, because small ones fit into the space that is left.
	slices.SortStableFunc(e.queue, func(a, b move) int { return cmp.Compare(b.Bytes, a.Bytes) })
	for _, m := range u.running {
		if i := slices.IndexFunc(p.running, func(known move) bool { return idOf(known) == idOf(m) }); i >= 0 {
			m.Bytes = p.running[i].Bytes
		}
		e.active = append(e.active, &activeMove{move: m, state: moveAccepted})
	}
	e.progress = progress{moves: len(p.Moves) + len(p.running), bytes: p.Bytes, advancedAt: time.Now()}
	return e
}

func (e *execution) activeMoves() (moves []move) {
	for _, a := range e.active {
		moves = append(moves, a.move)
	}
	return moves
}

// done reports whether the execution has left no moves and no marks.
func (e *execution) done() bool { return len(e.active)+len(e.marked) == 0 }

func (e *execution) run(ctx context.Context) error {
	defer e.out.endProgress()
	e.moving = func() bool { return len(e.active) > 0 }
	// Writing the journal also brings the contact up to date, so that the first poll notices an outdated plan.
	err := e.retry(ctx, func(ctx context.Context) error { return e.record(ctx, nil, nextMoves(e.queue)) })
	if err != nil {
		return err
	}
	for polls := 1; len(e.queue) > 0 || !e.done(); polls++ {
		if !await.Sleep(ctx, cli.Backoff(polls)) {
			return ctx.Err()
		}
		before := len(e.queue) + len(e.active)
		if err := e.retry(ctx, e.poll); err != nil {
			return err
		}
		if len(e.queue)+len(e.active) < before {
			polls = 0 // small partitions move in much less than the longest backoff
		}
	}
	if e.failure != nil {
		return e.failure
	}
	return e.retry(ctx, func(ctx context.Context) error { return e.elect(ctx, e.elections) })
}

// nextMoves bounds the part of a queue that a poll examines and the journal lists.
func nextMoves(queue []move) []move { return queue[:min(len(queue), maxMovesLimit)] }

// poll reads the state of the cluster, and makes the changes that this state requires.
func (e *execution) poll(ctx context.Context) error {
	s, candidates, err := e.read(ctx)
	if err != nil {
		return err
	}
	if err := e.retireEnded(ctx, s.view); err != nil {
		return err
	}
	if err := e.protectDisks(ctx, s); err != nil {
		return err
	}
	e.reportProgress(s)
	batch, destinations := e.nextBatch(s, candidates)
	if err := e.configure(ctx, s, batch); err != nil {
		return err
	}
	return e.start(ctx, s.view, batch, destinations)
}

// read returns a snapshot of the running reassignments, and of the queued moves that could start next.
func (e *execution) read(ctx context.Context) (s *snapshot, candidates []move, err error) {
	v, err := e.metadata(ctx, metadataRequest(nil))
	if err != nil {
		return nil, nil, err
	}
	i, _ := slices.BinarySearch(v.live, e.contact)
	e.alternatives = lists.Without(slices.Concat(v.live[i:], v.live[:i]), []int32{e.contact})
	candidates = nextMoves(filter(e.queue, func(m move) bool { return len(missingBrokers(v, m)) == 0 }))
	s = &snapshot{earlierSizes: e.sizes}
	if s.view, err = e.observe(ctx, metadataRequest(topicsOf(append(e.activeMoves(), candidates...)))); err != nil {
		return nil, nil, err
	}
	// What other people's moves have left to copy depends on their ISRs. The user may lack permission to see those.
	if others := lists.Without(topicsOf(slices.Collect(maps.Values(s.running))), s.topics); len(others) > 0 {
		if v, err = e.metadata(ctx, metadataRequest(others)); err != nil {
			return nil, nil, err
		}
		maps.Copy(s.partitions, v.partitions)
	}
	if e.moving() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, pollTimeout)
		defer cancel()
	}
	s.brokers, err = e.pollBrokers(ctx, s.live, slices.AppendSeq(slices.Clone(candidates), maps.Values(s.running)))
	s.countRunning()
	e.sizes = map[partitionID]int64{}
	for _, id := range slices.AppendSeq(idsOf(candidates), maps.Keys(s.running)) {
		e.sizes[id] = s.size(id)
	}
	return s, candidates, err
}

func (e *execution) fail(err error) {
	if e.failure == nil {
		e.out.notice("failure", "starting no further moves: %v", err)
		e.failure = err
	}
}

// retireEnded advances the state of each active move, and retires those that reach a final one.
func (e *execution) retireEnded(ctx context.Context, v *view) error {
	err := e.elect(ctx, idsOf(filter(e.activeMoves(), func(m move) bool {
		return v.completed(m) && v.partitions[idOf(m)].Leader != m.To[0]
	})))
	if err != nil {
		return err
	}
	var remaining []*activeMove
	for _, a := range e.active {
		a.state = a.state.next(a.observe(v))
		switch a.state {
		case moveCompleted:
			e.result.Moves++
			e.result.Bytes += a.Bytes
			clear(e.shortages)
		case moveObsolete:
			e.outdated = true
		case moveOverridden:
			id := idOf(a.move)
			e.fail(fmt.Errorf("someone else canceled or replaced the reassignment of %s", id.String()))
		case moveRequeued:
			e.queue = append(e.queue, a.move)
		default:
			remaining = append(remaining, a)
		}
	}
	e.active = remaining
	return e.syncUnexplained(ctx)
}

// syncUnexplained brings the contact up to date if a move is unexplained, so that the next poll can decide.
func (e *execution) syncUnexplained(ctx context.Context) error {
	unexplained := filter(e.active, func(a *activeMove) bool { return a.state == moveUnexplained })
	if len(unexplained) == 0 {
		return nil
	}
	if err := e.syncContact(ctx); err != nil {
		return err
	}
	for _, a := range unexplained {
		a.state = moveSynced
	}
	return nil
}

// configure writes whatever is missing from the journal, cordons and throttles for the active moves and the next batch.
func (e *execution) configure(ctx context.Context, s *snapshot, batch []move) error {
	if err := e.record(ctx, s.running, batch); err != nil {
		return err
	}
	if err := e.prepareBrokers(ctx, s.brokers); err != nil {
		return err
	}
	var moves []move
	if e.throttle != unlimited {
		moves = append(e.activeMoves(), batch...)
	}
	e.marked = lists.Distinct(append(e.marked, topicsOf(moves)...))
	added, err := e.setMarks(ctx, e.marked, moves)
	if err != nil {
		return err
	}
	if restored := lists.Without(added, topicsOf(batch)); len(restored) > 0 {
		e.out.notice("marks", "the moves of %s were not throttled; restored the lists of throttled replicas",
			human.List(restored))
	}
	e.marked = topicsOf(moves)
	return nil
}

// record makes the journal list the active moves and a batch, and no reassignment that someone else has started. It
// adds the next moves in advance, because a Kafka node logs its whole configuration after each change.
func (e *execution) record(ctx context.Context, running reassignments, batch []move) error {
	if e.access < writeConfigs {
		return nil
	}
	needed := append(e.activeMoves(), batch...)
	missing := func(m move) bool { return !e.journal.has(entryOf(m)) }
	own := idsOf(e.activeMoves())
	foreign := func(m move) bool { return running.includes(m) && !slices.Contains(own, idOf(m)) }
	if !slices.ContainsFunc(needed, missing) && !slices.ContainsFunc(e.journal.moves(), foreign) {
		return nil
	}
	var entries []entry
	for _, m := range e.activeMoves() {
		entries = append(entries, entryOf(m))
	}
	for _, m := range slices.Concat(batch, nextMoves(e.queue)) {
		if !running.has(idOf(m)) && !slices.Contains(own, idOf(m)) {
			entries = append(entries, entryOf(m))
		}
	}
	return e.change(ctx, clusterDefault, e.journal.replace(moveEntry, lists.Distinct(entries)...)...)
}

// start sends moves to the controller, except for partitions that someone else has begun to reassign during this poll.
func (e *execution) start(ctx context.Context, v *view, batch []move, dirs map[destination][]partitionID) error {
	if len(batch) == 0 {
		return nil
	}
	for to, ids := range dirs {
		if err := e.chooseDirectory(ctx, to, ids); cli.IsTemporary(err) {
			return err
		} else if err != nil {
			e.fail(err)
			return nil
		}
	}
	running, err := e.reassignments(ctx)
	if err != nil {
		return err
	}
	targets := map[partitionID][]int32{}
	for _, m := range filter(batch, func(m move) bool { return !running.has(idOf(m)) }) {
		targets[idOf(m)] = m.To
		e.active = append(e.active, &activeMove{move: m, topicID: v.topicIDs[m.Topic]})
	}
	e.dequeue(slices.Collect(maps.Keys(targets)))
	rejected, err := e.reassign(ctx, targets)
	for _, a := range e.active {
		switch id := idOf(a.move); {
		case rejected[id] != nil:
			e.fail(rejected[id])
		case err == nil && targets[id] != nil:
			a.state = moveAccepted
		}
	}
	e.active = slices.DeleteFunc(e.active, func(a *activeMove) bool { return rejected[idOf(a.move)] != nil })
	return err
}

func (r *runner) elect(ctx context.Context, ids []partitionID) error {
	unavailable, err := r.electPreferred(ctx, ids)
	if len(unavailable) > 0 {
		r.out.warn("the preferred leader is down or out of sync, so another replica leads " +
			human.List(sortedNames(unavailable)))
	}
	return err
}
