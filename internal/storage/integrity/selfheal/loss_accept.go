package selfheal

import (
	"context"
	"math"

	"tidemark/record"
)

// PreviewLoss reports what [Restorer.AcceptLoss] would give up, and changes no record. After an error, it returns nil.
//
// Errors: *LossRefusedError, ErrChanged and I/O errors.
func (r *Restorer) PreviewLoss(ctx context.Context, sources []Source, c LossConsent) (*LossReport, error) {
	s := lossSurvey{repair: r.newRepair(ctx, sources), consent: c}
	if err := s.run(); err != nil {
		return nil, err
	}
	return &s.report, nil
}

// AcceptLoss gives up the offsets that no source can supply, and repairs the rest of their segments. Each segment is
// replaced atomically; after an error, the report shows which ranges were given up. The rules of Repair apply.
//
// Errors: those of [Restorer.PreviewLoss] and [Restorer.Repair].
func (r *Restorer) AcceptLoss(ctx context.Context, sources []Source, c LossConsent, markDirty func() error,
) (*LossReport, error) {
	s := lossSurvey{repair: r.newRepair(ctx, sources), consent: c}
	if err := s.run(); err != nil {
		return nil, err
	}
	err := c.covers(&s.report)
	if err == nil && s.compacted && len(s.report.Repairable) > 0 {
		err = markDirty()
	}
	for i := 0; err == nil && i < s.toReplace; i++ {
		err = s.replaceDamaged(s.damaged[i])
	}
	return &s.report, err
}

// replaceDamaged replaces one segment, with substitutes for its lost parts and the batches of other replicas for the
// rest. It fails with ErrChanged if the segment has more corruption than the survey found.
func (s *lossSurvey) replaceDamaged(d damagedSegment) error {
	r := s.newRepair(s.ctx, nil)
	r.patches = make([][]patch, 1)
	err := r.pin(d.Segment)
	if err != nil {
		return err
	}
	defer r.view.Release()
	for _, p := range d.parts {
		if p.lost != nil {
			p.sources = []Source{s.substitutes(p.lost)}
			if p.content, err = r.fetch(p.patch, nil); err != nil {
				return err
			}
		}
		r.patches[0] = append(r.patches[0], p.patch)
	}
	kept, err := r.replace()
	if err != nil {
		return err
	}
	for _, name := range kept {
		s.report.CutFiles = append(s.report.CutFiles, s.path(name))
	}
	for _, p := range d.parts {
		if p.lost != nil {
			p.lost.Accepted = true
			s.Logger.Warn("gave up records that no replica has supplied", "first_offset", p.lost.First,
				"last_offset", p.lost.Last, "kept", kept)
		}
	}
	return nil
}

// substitutes returns the source of the markers and placeholders for a lost range. They take the timestamp of the
// previous batch, so that they change neither timestamp lookups nor retention.
func (r *Restorer) substitutes(lost *LostRange) Source {
	timestamp := lost.PreviousTimestamp
	return Source{AgreesBelow: math.MaxInt64, Fetch: func(_ context.Context, offset int64) ([]byte, error) {
		// Each call returns one batch: the marker at this offset, or else a placeholder up to the next marker or leader
		// epoch. The offsets of a batch must fit into an int32.
		to := min(lost.Last+1, offset+math.MaxInt32)
		for _, t := range lost.Transactions {
			if t.markerOffset == offset {
				return record.EndTxnMarker(record.BuilderOptions{BaseOffset: offset, LeaderEpoch: r.Log.EpochAt(offset),
					ProducerID: t.ProducerID, ProducerEpoch: t.epoch}, max(timestamp, 0),
					record.EndTxn{Commit: t.Outcome == Commit, CoordinatorEpoch: max(t.coordinatorEpoch, 0)})
			}
			if t.markerOffset > offset {
				to = min(to, t.markerOffset)
			}
		}
		for _, e := range r.Log.Epochs() {
			if e.StartOffset > offset {
				to = min(to, e.StartOffset)
			}
		}
		return newPlaceholder(offset, to, r.Log.EpochAt(offset), timestamp), nil
	}}
}
