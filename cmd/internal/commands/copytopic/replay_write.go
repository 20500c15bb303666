package copytopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"tidemark/internal/base/parallel"
	"tidemark/internal/human"
)

// A round has a window for each target partition. The records of one source can go to all partitions, so a replay
// writes those together, while it collects the next round.
type round struct {
	lists  map[int32]*batchList
	bytes  int
	stored arena
}

func newRound() *round { return &round{lists: map[int32]*batchList{}} }

// add reports whether the round is full.
func (r *round) add(id int32, b batch) (full bool) {
	if r.lists[id] == nil {
		r.lists[id] = new(batchList)
	}
	r.lists[id].add(b, &r.stored)
	r.bytes += len(b.data) + 8*len(b.offsets)
	return r.bytes >= maxWindowBytes || r.lists[id].full(true)
}

func (r *Replay) writeRemaining(ctx context.Context, progress func(int64) (func(int64), func())) error {
	collecting, written := newRound(), make(chan error, 1)
	written <- nil
	flush := func() error {
		if err := <-written; err != nil {
			written <- err
			return err
		}
		full := collecting
		collecting = newRound()
		go func() { written <- r.writeRound(ctx, full) }()
		return nil
	}
	err := r.eachRemaining(progress, func(id int32, b batch) error {
		if collecting.add(id, b) {
			return flush()
		}
		return nil
	})
	if err == nil {
		err = flush()
	}
	return cmp.Or(<-written, err)
}

// eachRemaining emits the batches that the survey has seen.
func (r *Replay) eachRemaining(progress func(int64) (func(int64), func()), emit func(int32, batch) error) error {
	s := &r.remaining
	if s.spool != nil {
		add, end := progress(s.total())
		defer end()
		return s.spool.each(func(id int32, b batch) error {
			add(b.records)
			return emit(id, b)
		})
	}
	return r.selection.Read("replay", s.sources, func(i int, scan BatchScan) error {
		source := s.sources[i]
		found, err := r.route(source, scan, emit)
		switch missing := source.Records - found.records; {
		case err != nil:
			return err
		case missing < 0:
			return fmt.Errorf("%w: it now has %s more than were counted", ErrNotExactlyOnce,
				human.TerminalStyle.Count(-missing, "record"))
		case missing > 0 && r.selection.Unreadable(): // later sources would move the checkpoints past these records
			return fmt.Errorf("%s could not be read", human.TerminalStyle.Count(missing, "selected record"))
		default:
			s.lost += missing
			return nil
		}
	})
}

// writeRound first saves the checkpoints of all partitions in one request, which leaves none for the writer to save.
func (r *Replay) writeRound(ctx context.Context, full *round) (err error) {
	defer full.stored.release()
	for id, l := range full.lists {
		if l.batches, err = r.partitions[id].dropWritten(l.batches); err != nil {
			return err
		}
	}
	intents := r.checkpoints()
	for id, l := range full.lists {
		if len(l.batches) > 0 {
			intent := intents[id]
			intent.Next, intent.Sent = l.batches[0].first, spansOf(l.batches)
			intents[id] = intent
		}
	}
	if err := r.store.save(ctx, intents); err != nil {
		return err
	}
	ids := slices.Sorted(maps.Keys(full.lists))
	return parallel.For(maxParallel, len(ids), func(i int) error {
		p := r.partitions[ids[i]]
		return r.explain(p, r.write(ctx, p, full.lists[p.id].batches))
	})
}

func (r *Replay) explain(p *partition, err error) error {
	if err == nil {
		return nil
	}
	if rejectsRecords(err) {
		err = fmt.Errorf("%w; check %s of the topic", err, rejectingConfigs(err))
	}
	return fmt.Errorf("write %s to %s: %w", r.plan.describe(p.Next), r.target.partition(p.id), inexact(err))
}

// inexact adds [ErrNotExactlyOnce] to the errors of the writer that no further run can repair.
func inexact(err error) error {
	if errors.Is(err, errLost) || errors.Is(err, errMisplaced) {
		return fmt.Errorf("%w: %w", ErrNotExactlyOnce, err)
	}
	return err
}
