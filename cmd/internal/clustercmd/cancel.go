package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"tidemark/internal/base/lists"
)

func (r *runner) cancelOperation(ctx context.Context) error {
	if r.journal.empty() {
		r.printResult(statusIdle)
		return nil
	}
	if err := r.checkPermissions(ctx, r.journal.moves()); err != nil {
		return err
	}
	if err := r.claim(ctx); err != nil {
		return err
	}
	if err := r.retry(ctx, r.cancelMoves); err != nil {
		return err
	}
	if err := r.retry(ctx, r.dropMalformed); err != nil {
		return err
	}
	if _, err := r.finish(ctx, nil); err != nil {
		return err
	}
	if err := r.leftoverError(); err != nil {
		return fmt.Errorf("canceled the operation and %s in progress, but %w", count(r.result.Canceled, "move"), err)
	}
	r.printResult(statusCanceled)
	return nil
}

func (r *runner) dropMalformed(ctx context.Context) error {
	malformed := r.journal.entries(malformedEntry)
	if malformed == nil {
		return nil
	}
	r.out.warn(fmt.Sprintf("removing malformed journal entries without undoing what they describe: %q", malformed))
	return r.commit(ctx, removals(malformed...)...)
}

// cancelMoves cancels the running moves of the journal, and retires all that have ended.
func (r *runner) cancelMoves(ctx context.Context) error {
	moves := r.journal.moves()
	v, err := r.observe(ctx, metadataRequest(topicsOf(moves)), true)
	if err != nil {
		return err
	}
	targets, unsafe := cancellations(v, moves)
	rejected, err := r.reassign(ctx, targets)
	if err != nil {
		return err
	}
	r.result.Canceled += len(targets) - len(rejected)
	if v, err = r.observe(ctx, metadataRequest(topicsOf(moves)), true); err != nil {
		return err
	}
	// A canceled reassignment leaves the original replicas in another order, which can change the preferred leader.
	clear(targets)
	for _, m := range moves {
		reordered := slices.Concat(lists.Without(m.To, adding(m)), lists.Without(m.From, m.To))
		if v.settledOn(idOf(m), reordered) && !slices.Equal(reordered, m.To) && !slices.Equal(reordered, m.From) {
			targets[idOf(m)] = m.From
		}
	}
	unordered, err := r.reassign(ctx, targets)
	for _, err := range unordered {
		r.out.warn("the original order of the replicas was not restored: " + err.Error())
	}
	if err == nil {
		err = r.retire(ctx, v, filter(moves, func(m move) bool { return !v.running(m) }))
	}
	if err == nil && slices.ContainsFunc(moves, v.running) {
		return cmp.Or(errors.Join(slices.AppendSeq(unsafe, maps.Values(rejected))...),
			error(temporaryError{errors.New("a move started while the others were being canceled")}))
	}
	return err
}

// cancellations returns the moves that can be canceled without losing records, and an error for each of the others.
// The controller would cancel those too if the topic allows unclean leader election.
func cancellations(v *view, moves []move) (targets map[partitionID][]int32, unsafe []error) {
	targets = map[partitionID][]int32{}
	for _, m := range filter(moves, v.running) {
		if id := idOf(m); len(lists.Without(v.partitions[id].ISR, adding(m))) > 0 {
			targets[id] = nil
		} else {
			unsafe = append(unsafe, fmt.Errorf("cannot cancel the move of %s until one of its original replicas %v is "+
				"in sync again", id.String(), m.From))
		}
	}
	return targets, unsafe
}
