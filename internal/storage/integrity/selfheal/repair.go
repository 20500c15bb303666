package selfheal

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/segment"
)

// A repair replaces a corrupt segment with a copy in which other replicas have supplied the lost batches. It first
// reads what they can supply, without writing anything (repair_plan.go). It then fetches those batches again.

// If a leader's corrupt batch is not replicated yet, the leader hands the partition to a follower. It does not do so if
// that would lose records that it has acknowledged with acks=1. It then waits until an operator gives up the corrupt
// ones.

// Source is another replica of the partition.
type Source struct {
	Broker int32
	// AgreesBelow is the offset below which both logs are known to be complete and to have the same history. A later batch
	// is accepted only if it has the leader epoch that this log expects at its offset.
	AgreesBelow int64
	// Fetch returns committed batches, starting with the one that holds or follows offset. The last one may be
	// incomplete. The bytes are valid until the next call.
	Fetch func(ctx context.Context, offset int64) ([]byte, error)
}

// Repair restores the segments that have known corruption from the sources, which it tries in order, and keeps the
// corrupt bytes in cut-* files. A segment that cannot be restored completely stays unchanged. Repair returns the number
// of repaired segments and the first error. After ErrChanged, the caller should try again at once. After a
// *SpaceError, it should try again later.
//
// Calls must not overlap with each other or with compaction. markDirty must durably make the cleaner treat the whole
// log as dirty. It is called before the log gets records that the cleaner may have removed already.
func (r *Restorer) Repair(ctx context.Context, sources []Source, markDirty func() error) (repaired int, err error) {
	v, err := r.Log.Snapshot(logview.None)
	if err == nil && v.EndPos > 0 && v.Active().Corrupt() {
		err = r.Log.Roll()
	}
	if err != nil {
		return 0, err
	}
	for _, s := range v.Segments {
		if !s.Corrupt() || s.Deleted() {
			continue
		}
		attempt := r.newRepair(ctx, sources)
		attempt.markDirty = markDirty
		if failure := attempt.run(s); failure != nil {
			err = cmp.Or(err, failure)
		} else {
			repaired++
		}
	}
	return repaired, err
}

// repair is one attempt to restore one corrupt segment.
type repair struct {
	rebuild
	sources   []Source
	markDirty func() error

	first   int       // index of the first segment to replace
	patches [][]patch // for each segment to replace, sorted by position
	copying bool      // whole segments are copied from one source; see planCopy
	brokers []int32   // the sources that supplied batches
	space   *Reservation
}

func (r *Restorer) newRepair(ctx context.Context, sources []Source) repair {
	return repair{rebuild: rebuild{Restorer: r, ctx: ctx}, sources: sources}
}

const repairBufferBytes = 256 << 10

// pin takes the snapshot in which s is repaired. The caller releases it.
func (r *repair) pin(s *segment.Segment) (err error) {
	if r.view, err = r.Log.Snapshot(logview.All); err != nil {
		return err
	}
	r.first = r.view.Index(s)
	r.compacted = r.mayBeCompacted(s.BaseOffset())
	if r.first < 0 || s == r.view.Active() {
		r.view.Release()
		return logview.ErrChanged
	}
	return nil
}

func (r *repair) run(s *segment.Segment) error {
	err := r.pin(s)
	if err != nil {
		return err
	}
	defer r.view.Release()
	corrupt := s.Corruption() // the list shrinks if a sector becomes readable again
	if len(corrupt) == 0 {
		return logview.ErrChanged
	}
	if err := r.plan(); err != nil {
		return err
	}
	kept, err := r.replace()
	if err == nil {
		r.Logger.Warn("repaired a corrupt segment from other replicas", "segment", s.BaseOffset(), "first_offset",
			corrupt[0].From, "brokers", r.brokers, "segments", len(r.patches), "kept", kept)
	}
	return err
}

// replace applies the patches, and returns the names of the cut-* files.
func (r *repair) replace() ([]string, error) {
	old := r.view.Segments[r.first:][:len(r.patches)]
	needed, err := r.spaceNeeded(old)
	if err != nil {
		return nil, err
	}
	if r.space, err = r.Space.Reserve(needed); err != nil {
		return nil, err
	}
	defer r.space.Release()
	p, err := r.replayBefore(old[0].BaseOffset())
	if err != nil {
		return nil, err
	}
	if p.skipped != nil {
		return nil, p.skipped
	}
	replacements, cutFiles, err := r.prepare(old)
	if err != nil {
		for _, seg := range replacements {
			seg.Discard()
		}
		return nil, err
	}
	return cutFiles, r.commit(p, logview.Edit{Old: old, New: replacements})
}

// prepare writes the replacements and the cut-* files. The caller owns the replacements even after an error.
func (r *repair) prepare(old []*segment.Segment) (replacements []*segment.Segment, cutFiles []string, err error) {
	r.brokers = nil
	for i, s := range old {
		w := &logview.ReplacementWriter{Log: r.Log, BufferBytes: repairBufferBytes}
		if err := r.rewrite(s, r.patches[i], w); err != nil {
			w.Discard()
			return replacements, nil, err
		}
		replacements = append(replacements, w.Done...)
	}
	for _, s := range old {
		for _, c := range slices.DeleteFunc(s.Corruption(), segment.Corruption.IsHole) {
			name := r.path(segment.CutName(s.BaseOffset(), c.Pos))
			if name, err = s.SaveCorruption(c, name); err != nil {
				return replacements, nil, err
			}
			r.CutBytes.Add(c.End - c.Pos)
			cutFiles = append(cutFiles, filepath.Base(name))
		}
	}
	if r.copying {
		err = r.markDirty()
	}
	return replacements, cutFiles, err
}

// rewrite writes the replacement of one segment. It keeps the modification time, which retention may depend on.
func (r *repair) rewrite(s *segment.Segment, patches []patch, w *logview.ReplacementWriter) error {
	modified, err := s.LastModified()
	if err != nil {
		return err
	}
	if err := w.Open(s.BaseOffset()); err != nil {
		return err
	}
	if r.copying {
		err = r.apply(patches[0], w)
	} else {
		err = r.merge(s, patches, w)
	}
	if err != nil {
		return err
	}
	return errors.Join(w.Finish(), w.SetTime(modified))
}

// merge writes the intact batches of s with the patches between them. If it finds more corruption, it only reads on, so
// that the next attempt knows all of it.
func (r *repair) merge(s *segment.Segment, patches []patch, w *logview.ReplacementWriter) error {
	size, err := s.Size()
	if err != nil {
		return err
	}
	var done int64 // the position in s up to which w is complete
	applyDue := func() error {
		for ; len(patches) > 0 && patches[0].Pos == done; patches = patches[1:] {
			if err := r.apply(patches[0], w); err != nil {
				return err
			}
			done = patches[0].End
		}
		return r.ctx.Err()
	}
	err = s.EachIntact(func(pos int64, batch []byte) error {
		if err := applyDue(); err != nil || pos != done {
			return err
		}
		done += int64(len(batch))
		return r.write(w, batch)
	})
	if err == nil {
		err = applyDue()
	}
	if err == nil && done != size {
		return logview.ErrChanged
	}
	return err
}

func (r *repair) write(w *logview.ReplacementWriter, batch []byte) error {
	if err := r.space.use(int64(len(batch))); err != nil {
		return err
	}
	return w.Add(batch)
}

// apply fetches the batches of a patch again and writes them. They must be unchanged since the plan, which also proves
// that the source did not compact them between two fetches.
func (r *repair) apply(p patch, w *logview.ReplacementWriter) error {
	got, err := r.fetch(p, func(batch []byte) error { return r.write(w, batch) })
	if err == nil && got != p.content {
		return logview.ErrChanged
	}
	return err
}

// spaceNeeded estimates the size of the replacements, their indexes and the cut-* files.
func (r *repair) spaceNeeded(old []*segment.Segment) (int64, error) {
	var batches, cut int64
	for i, s := range old {
		if !r.copying {
			size, err := s.Size()
			if err != nil {
				return 0, err
			}
			batches += size
		}
		for _, p := range r.patches[i] {
			batches += p.content.bytes - (p.End - p.Pos)
		}
		for _, c := range s.Corruption() {
			cut += c.End - c.Pos
		}
	}
	const entryBytes, smallestBatch = 8 + 12, 61 // one entry in the offset index and one in the time index
	return batches + batches/max(int64(r.Config.IndexIntervalBytes), smallestBatch)*entryBytes + cut, nil
}
