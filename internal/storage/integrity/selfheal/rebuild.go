package selfheal

import (
	"context"
	"fmt"
	"slices"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
)

// rebuild is one attempt to replace a run of segments.
type rebuild struct {
	*Restorer
	ctx       context.Context
	view      *logview.Snapshot // all its segments are referenced
	compacted bool              // compaction may have removed records from the segments to replace
}

// commit completes an edit with the derived state, and commits it. p has replayed the log up to the new segments, which
// are discarded after an error.
func (r *rebuild) commit(p *replay, e logview.Edit) error {
	e.DependsOn = r.view
	e.Replay = p
	if err := r.derive(p, e); err != nil {
		for _, s := range e.New {
			s.Discard()
		}
		return err
	}
	p.ctx = context.WithoutCancel(r.ctx) // an error in the middle of a commit would fail the log
	return r.Log.Commit(e)
}

// derive replays the new segments, writes their transaction indexes, and continues the replay after them. These long
// reads and syncs come before the commit, so that the commit has to replay only the latest appends.
func (r *rebuild) derive(p *replay, e logview.Edit) error {
	var storedAborted []index.AbortedTxn
	for _, s := range e.Old {
		txns, err := s.StoredAborted()
		if err != nil {
			return err
		}
		storedAborted = append(storedAborted, txns...)
	}
	for _, s := range e.New {
		p.enter(s)
		size, err := s.Size()
		if err == nil {
			err = p.scan(size, storedAborted)
		}
		if err != nil {
			return err
		}
		for _, t := range p.current().Aborted {
			if err := s.AppendAborted(t); err != nil {
				return err
			}
		}
		if err := s.Flush(); err != nil {
			return r.Log.ReplaceFailed(err)
		}
	}
	if p.skipped != nil { // the repair of that segment corrects everything after it
		p.states = nil
		p.done = true
	}
	p.resume = e.End()
	_, _, err := p.Advance()
	return err
}

// Rederive returns the replay from segment i on, whose records may have been restored without an edit, for example by
// an operator who has put the file back. The segments must stay in the log until the result is installed.
func (r *Restorer) Rederive(view *logview.Snapshot, i int) (logview.Replay, error) {
	s := view.Segments[i]
	b := rebuild{r, context.Background(), view, r.mayBeCompacted(s.BaseOffset())}
	p, err := b.replayBefore(s.BaseOffset())
	if err != nil {
		return nil, err
	}
	p.resume = s.BaseOffset()
	if p.skipped != nil {
		p.states = nil
		p.done = true
	} else {
		p.enter(s)
	}
	return p, nil
}

// replayBefore replays the segments below an offset, starting at the last usable producer snapshot.
func (r *rebuild) replayBefore(offset int64) (*replay, error) {
	v := r.view
	p := &replay{Restorer: r.Restorer, ctx: r.ctx, markers: map[int64]int64{}, next: offset, missingBelow: v.Start,
		producers: producerstate.New(producerstate.Options{ExpirationMs: r.ProducerExpirationMs}, nil)}
	limit := v.Floor(offset-1) + 1
	first := limit
	stored, usable := r.usableSnapshot(offset)
	for !usable && first > max(v.Floor(v.Start), 0) {
		first--
		p.next = v.Segments[first].BaseOffset()
		stored, usable = r.usableSnapshot(p.next)
	}
	if usable {
		p.producers.Reset(stored)
	}
	// A startup replaces a lost snapshot at the local start with an empty one.
	if v.LogStart < v.Start && p.next == v.Start && p.producers.Len() == 0 {
		p.remoteBelow = v.Start
	}
	for i := first; i < limit; i++ {
		p.enter(v.Segments[i])
		corrupt, err := p.check(v, i)
		if err != nil {
			return nil, err
		}
		if corrupt && p.skipped == nil {
			p.skipped = fmt.Errorf("segment %020d must be repaired first", p.base)
		}
	}
	return p, nil
}

// usableSnapshot returns the producer snapshot at an offset, unless the marker of one of its open transactions may be
// gone. Compaction keeps a marker as long as its transaction has records.
func (r *rebuild) usableSnapshot(offset int64) ([]producerstate.Entry, bool) {
	stored, found := r.readSnapshot(offset)
	if !found || !r.compacted && offset >= r.view.Start {
		return stored, found
	}
	return stored, !slices.ContainsFunc(stored, func(e producerstate.Entry) bool {
		first := e.CurrentTxnFirstOffset
		return first >= 0 && (first < r.view.Start || !hasRecordsAt(r.view.Segments[r.view.Floor(first)], first))
	})
}

func hasRecordsAt(s *segment.Segment, offset int64) bool {
	size, err := s.Size()
	if err != nil {
		return false
	}
	h, found, err := s.HeaderOf(offset, size)
	return err == nil && found && h.BaseOffset == offset && h.Count > 0
}
