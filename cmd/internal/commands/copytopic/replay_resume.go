package copytopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/human"
	"tidemark/internal/offline/scan"
)

// resume finds in the target how far earlier runs have got.
func (r *Replay) resume(ctx context.Context) error {
	if len(r.target.partitions) < len(r.plan.Records) {
		return fmt.Errorf("%w: topic %s has fewer partitions than in the first run", ErrNotExactlyOnce, r.target.name)
	}
	r.startPartitions()
	savedEnd := func(p *partition) int64 { return max(p.TargetStart, r.store.saved[p.id].TargetOffset) }
	if err := r.awaitOffsets(ctx, savedEnd); err != nil {
		return err
	}
	if err := r.eachInTarget(ctx, r.locate); err != nil {
		return inexact(err)
	}
	for _, p := range r.partitions {
		r.earlier += p.Records
		r.starts[p.id] = p.Next
		if r.hasAll(p) {
			r.starts[p.id] = math.MaxInt64
			p.Sent = nil
			p.ahead = 0
		}
	}
	return nil
}

// awaitOffsets looks up the target's offsets until they reach the known ends, or until the timeout. A leader that does
// not know that it was deposed reports an old end offset, which would look like a loss of records.
func (r *Replay) awaitOffsets(ctx context.Context, known func(*partition) int64) error {
	isBehind := func(p *partition) bool { return r.target.offsets[p.id].end < known(p) }
	for range cli.Attempts(ctx, r.target.timeout) {
		if err := r.target.findOffsets(ctx); err != nil || !slices.ContainsFunc(r.partitions, isBehind) {
			return err
		}
	}
	return ctx.Err()
}

func (r *Replay) locate(reader *topicReader, p *partition) error {
	saved, found := r.store.saved[p.id]
	otherPlan := found && saved.Run != r.store.planID
	if found && !otherPlan {
		p.checkpoint = saved
		p.Sent = slices.Clone(saved.Sent)
	}
	if err := r.checkHolds(reader, p); err != nil || r.hasAll(p) && !otherPlan {
		return err
	}
	existing := r.target.offsets[p.id]
	if _, err := reader.findWritten(p, existing); err != nil {
		return err
	}
	if otherPlan {
		other := &partition{id: p.id,
			checkpoint: checkpoint{Producer: &producer{ID: saved.Producer.ID}, TargetOffset: p.TargetStart}}
		if _, err := reader.findWritten(other, existing); err != nil {
			return err
		}
		if p.Records+other.Records > 0 {
			return fmt.Errorf("%w: it has records of a simultaneous run that had another plan", ErrNotExactlyOnce)
		}
	}
	p.skipSent()
	if p.Sent == nil {
		return nil
	}
	unknown := offsetRange{p.TargetOffset, existing.end}
	removed, err := reader.hasRemoved(p.id, unknown, existing)
	if err == nil && removed {
		return fmt.Errorf("%w: an interrupted run may have written %s more, and retention or compaction has since "+
			"removed records among the %v", ErrNotExactlyOnce, human.TerminalStyle.Count(p.Sent.records(), "record"), unknown)
	}
	return err
}

// checkHolds returns an error if the target has lost the last record that it has acknowledged.
func (r *Replay) checkHolds(reader *topicReader, p *partition) error {
	holds, err := reader.holds(p.id, p.checkpoint, r.target.offsets[p.id], true)
	if err == nil && !holds {
		return errLost
	}
	return err
}

// checkLateBatches is for a run that another one has stopped, and whose last batches may have arrived after those of
// the other. A broker accepts them again if it has forgotten the producer in between, as it can if the records are old.
func (r *Replay) checkLateBatches(ctx context.Context) error {
	err := r.target.findOffsets(ctx)
	if err == nil {
		err = r.eachInTarget(ctx, func(reader *topicReader, p *partition) error {
			saved := r.store.saved[p.id]
			if saved.Sent == nil {
				return nil
			}
			_, err := reader.findWritten(&partition{id: p.id, checkpoint: saved}, r.target.offsets[p.id])
			return err
		})
	}
	if errors.Is(err, errMisplaced) {
		return inexact(err)
	}
	if err != nil {
		r.env.Advise("warning: could not check whether this run and the other one have written the same records: %v", err)
	}
	return ErrOtherRun
}

// verify notices if the target has lost records during this run, as it can in a power loss.
func (r *Replay) verify(ctx context.Context) error {
	if err := r.awaitOffsets(ctx, func(p *partition) int64 { return p.TargetOffset }); err != nil {
		return err
	}
	return inexact(r.eachInTarget(ctx, r.checkHolds))
}

// hasRemoved reports whether retention or compaction has removed a whole batch among some offsets.
func (r *topicReader) hasRemoved(id int32, offsets, existing offsetRange) (bool, error) {
	if offsets.empty() || offsets.start < existing.start {
		return !offsets.empty(), nil
	}
	log, err := r.open(id, offsets)
	if err != nil || !log.IsCompacted() {
		return false, err
	}
	next := offsets.start
	err = eachBatch(log, queryFor(offsets), func(b fetchedBatch) error {
		if b.BaseOffset <= next {
			next = b.NextOffset()
		}
		return nil
	})
	return next < offsets.end, err
}

// checkNoEarlierRun searches a target without a plan for the producer of this replay. Its records keep their
// timestamps, so the search needs only that time range.
func (r *Replay) checkNoEarlierRun(ctx context.Context) error {
	err := r.eachInTarget(ctx, func(reader *topicReader, p *partition) error {
		existing, selected := r.target.offsets[p.id], r.remaining.partitions[p.id]
		if r.previous != nil && int(p.id) < len(r.previous.partitions) { // the preceding plans have written up to there
			existing.start = max(existing.start, r.previous.partitions[p.id].TargetOffset)
		}
		if existing.empty() || selected.count == 0 {
			return nil
		}
		log, err := reader.open(p.id, existing)
		if err != nil {
			return err
		}
		q := queryFor(existing)
		if selected.earliestMs >= 0 && !r.options.NewTimestamps {
			q.Earliest, q.Latest = selected.earliestMs, selected.latestMs
		}
		for {
			err := eachBatch(log, q, func(b fetchedBatch) error {
				if r.plan.isOwn(b.ProducerID) {
					return scan.ErrStop
				}
				return nil
			})
			deleted, ok := errors.AsType[*clusterlog.DeletedError](err)
			if !ok {
				return err
			}
			q.From = deleted.To // retention has run on the target since its offsets were looked up
		}
	})
	if !errors.Is(err, scan.ErrStop) {
		return err
	}
	return cmp.Or(r.store.checkOtherRun(ctx), fmt.Errorf("%w: topic %s already has records from a replay of this "+
		"selection, whose checkpoint has expired, was deleted, or belongs to a command with other arguments",
		ErrNotExactlyOnce, r.target.name))
}
