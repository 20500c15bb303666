package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/evidence"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// lostRanges describes offset ranges that were lost because another program removed or shortened the files of inactive
// segments. A leader compares only the end of a follower's log, so it would not notice. Package evidence detects such
// losses from checkpoints, leader epochs, the manifest, hole markers and seals (verification records).
//
// Open does not repair the log, because the other replicas may have lost more. The ranges are fetched again
// when the replica becomes a follower, and the loss is accepted when it becomes the leader. Until then the files
// that prove the loss are kept, so that the next startup detects it again.
type lostRanges struct {
	first    int64 // the lowest missing offset
	gaps     []evidence.Gap
	unfilled []evidence.Gap // the gaps that no backfill has filled yet
}

// evidenceAtOpen combines the options with the files that Open has found.
func (l *Log) evidenceAtOpen(found *dirListing) evidence.Log {
	return evidence.Log{
		Clean: l.o.Clean, RecoveryPoint: l.o.RecoveryPoint, HighWatermark: l.o.HighWatermark, StartOffset: l.o.StartOffset,
		FirstDirty: l.o.FirstDirty, FirstAtShutdown: l.o.FirstAtShutdown, Tiered: l.o.Config.mayHaveBeenTiered(),
		Segments: found.logs, Snapshots: found.snapshots, Others: found.others, Epochs: l.epochs.Entries(),
	}
}

// findHoles returns the offset ranges that are certainly lost, or nil. It reads a segment only if its recorded size
// suggests a loss.
func (r *Reader) findHoles(known *evidence.Log) (*lostRanges, error) {
	var err error
	if slices.Contains(known.Others, layout.ManifestFile) {
		if known.Manifest, err = evidence.ReadManifest(r.o.FS, r.Dir()); err != nil {
			return nil, err
		}
	}
	if len(known.Segments) == 0 {
		return nil, nil
	}
	gaps, err := r.findGaps(known)
	gaps = append(gaps, known.MarkedGaps()...)
	slices.SortStableFunc(gaps, func(a, b evidence.Gap) int { return cmp.Compare(a.From, b.From) })
	switch start := known.Start(); {
	case start.Certain:
		return &lostRanges{start.Offset, gaps, gaps}, err
	case len(gaps) > 0:
		return &lostRanges{gaps[0].From, gaps, gaps}, err
	}
	return nil, err
}

func (r *Reader) findGaps(known *evidence.Log) ([]evidence.Gap, error) {
	if len(known.Segments) < 2 {
		return nil, nil
	}
	seals, err := ReadSeals(r.o.FS, r.Dir())
	if err != nil {
		return nil, err
	}
	path := func(i int) string { return r.path(layout.FileName(known.Segments[i], layout.Log)) }
	sizeOf := func(i int) (int64, error) {
		info, err := r.o.FS.Stat(path(i))
		if err != nil {
			return 0, err
		}
		return info.Size(), nil
	}
	scan := func(i int) (int64, error) { return segment.ScanNextOffset(r.o.Files, path(i), known.Segments[i]) }
	return known.Gaps(seals, sizeOf, scan)
}

// markHole stores the first missing offset in a hole marker.
func (l *Log) markHole(h *lostRanges) error {
	h.gaps = append(slices.Clip(h.gaps), evidence.Gap{Segment: h.first, From: h.first})
	return vfs.WriteFileAtomic(l.o.FS, l.path(layout.HoleMarkerName(h.first)), nil)
}

// findUnlistedGaps treats a gap after a segment that the manifest does not list as a hole, unless compaction explains
// it. The leader may have the same gap, so [CheckIntact] does not count it; a backfill then finds nothing to add.
func (l *Log) findUnlistedGaps() {
	if !l.o.refetches() || l.HasHoles() || l.Tiered() || l.Config().CleanupPolicy.Compact() {
		return
	}
	var gaps []evidence.Gap
	segments := l.view.Load().segments
	for i, s := range segments[:len(segments)-1] {
		next := segments[i+1].BaseOffset()
		if _, listed := l.manifest.saved.Sizes[s.BaseOffset()]; listed || next <= max(l.o.FirstDirty, l.StartOffset()) {
			continue
		}
		size, err := s.Size()
		if err != nil {
			continue // the scrub reports a segment that is unreadable or corrupt
		}
		if end, _, err := s.QuickEnd(size); err == nil && end < next && !s.Corrupt() {
			gaps = append(gaps, evidence.Gap{Segment: end, From: end})
		}
	}
	if gaps != nil {
		l.holes.Store(&lostRanges{gaps[0].From, gaps, gaps})
	}
}

// ExpectedFirstOffset returns the base offset of the first segment, or the start of a lost range before it.
func (l *Log) ExpectedFirstOffset() int64 {
	if h := l.holes.Load(); h != nil {
		return min(h.first, l.FirstBaseOffset())
	}
	return l.FirstBaseOffset()
}

// CheckIntact returns an error if the log in a directory has certainly lost records, or cannot be read. The known
// argument holds the facts stored outside that directory. If o.Sole is set, only the end of the log is checked, because
// no other replica could supply lost records. CheckIntact changes nothing on disk.
func CheckIntact(o Options, known evidence.Log) error {
	o.StartOffset = known.StartOffset
	r := newOffline(o)
	required := known.DurableEnd()
	switch highest, err := r.highestSegmentName(); {
	case err != nil:
		return err
	case highest < 0:
		return fmt.Errorf("%s has no segment", r.Dir())
	case highest >= required && o.Sole:
		return nil
	case highest >= required:
		required = 0
	}
	found, err := r.listOffline()
	if err != nil {
		return err
	}
	if !o.Sole {
		known.Segments, known.Snapshots, known.Others = found.logs, found.snapshots, found.others
		if epochs, err := checkpoint.OpenLeaderEpochs(r.o.FS, r.path(checkpoint.LeaderEpochFile)); err == nil {
			known.Epochs = epochs.Entries()
		} else if !errors.As(err, new(*checkpoint.MalformedError)) {
			return err
		}
		switch h, err := r.findHoles(&known); {
		case err != nil:
			return err
		case h != nil:
			return fmt.Errorf("%s is missing records starting at offset %d", r.Dir(), h.first)
		}
		if end := known.End(); end.Certain { // a follower learns of a commit late, so every record counts
			required = end.Offset
		}
	}
	last := len(found.logs) - 1
	if required <= found.logs[last] {
		return nil
	}
	s := r.openSegment(found, last)
	defer s.Release()
	end, _, err := endOf(s)
	if err == nil && end < required {
		err = fmt.Errorf("%s ends at offset %d, but had reached %d", r.Dir(), end, required)
	}
	return err
}

// highestSegmentName returns the highest base offset in the directory, or -1. Deleted segments count, because a
// truncation does not lower the checkpoints at once.
func (r *Reader) highestSegmentName() (int64, error) {
	entries, err := r.o.FS.ReadDir(r.Dir())
	highest := int64(-1)
	for _, e := range entries {
		if base, suffix, ok := layout.ParseFile(e.Name()); ok && strings.HasPrefix(suffix, layout.Log) {
			highest = max(highest, base)
		}
	}
	return highest, err
}

// HasHoles reports whether a replica has lost records before its end. If so, it must call [Log.BeginBackfill]
// before it fetches, or [Log.AcceptHoles] before it becomes the leader.
func (l *Log) HasHoles() bool { return l.holes.Load() != nil }

// TruncateAtHole truncates the log at the first lost offset, so that the follower fetches the rest again. The later
// segments are kept as cut-* files.
func (l *Log) TruncateAtHole() error {
	l.lockAll()
	defer l.unlockAll()
	h := l.holes.Load()
	if err := l.writable(); err != nil || h == nil {
		return err
	}
	l.o.Logger.Warn("segment files are missing or shortened; moving the later ones to cut-* files to fetch them all "+
		"again; remove those files once the replica is in sync", "offset", h.first, "end", l.EndOffset())
	l.noteTruncation(h.first)
	truncate := l.truncateTo
	if h.first <= l.StartOffset() {
		truncate = l.truncateFully
	} else if err := l.keepRestOfSegment(h.first); err != nil {
		return l.failUnlessFull("truncate "+l.name, err)
	}
	if err := truncate(h.first, l.keepSegment); err != nil {
		return l.fail("truncate "+l.name, err)
	}
	return l.forgetHoles(h)
}

// keepRestOfSegment copies the bytes that a truncation to offset removes from the segment that stays to a cut-* file.
func (l *Log) keepRestOfSegment(offset int64) error {
	v := l.view.Load()
	i := v.floor(offset)
	if i < 0 {
		return nil
	}
	s := v.segments[i]
	end, err := v.endOf(i)
	if err != nil {
		return err
	}
	from, err := s.TruncationPosition(offset, end)
	if err != nil || from >= end {
		return err
	}
	l.o.Metrics.CutBytes.Add(end - from)
	_, err = segment.SaveCutFile(l.o.FS, s.Log(), l.path(segment.CutName(s.BaseOffset(), from)), from, end)
	return err
}

// keepSegment is like dropSegment, but renames the .log file to cut-*, which needs no free disk space.
func (l *Log) keepSegment(s *segment.Segment) error {
	size, err := s.Size()
	if err != nil {
		return err
	}
	name, err := l.asideName(s.BaseOffset())
	if err != nil {
		return err
	}
	if err := l.dropSegment(s); err != nil || size == 0 {
		return err
	}
	l.o.Metrics.CutBytes.Add(size)
	return l.o.FS.Rename(l.path(layout.FileName(s.BaseOffset(), layout.Log+segment.DeletedSuffix)), l.path(name))
}

// AcceptHoles accepts the loss as permanent by removing its evidence. If that fails, the next startup just detects the
// loss again.
func (l *Log) AcceptHoles() {
	h := l.holes.Load()
	if h == nil {
		return
	}
	l.lockAll()
	defer l.unlockAll()
	l.o.Logger.Warn("leading a log whose segment files are missing or shortened", "offset", h.first)
	if err := l.forgetHoles(h); err != nil {
		l.o.Logger.Warn("cannot record that the missing segments are accepted", "error", err)
	}
}

// forgetHoles removes the evidence of the holes. The caller holds all locks.
func (l *Log) forgetHoles(h *lostRanges) error {
	err := l.writable()
	if err != nil {
		return err
	}
	if l.epochs.TruncateFromStart(l.StartOffset()) {
		l.writer.epochsPending = true
	}
	l.holes.Store(nil)
	for _, gap := range h.gaps {
		err = errors.Join(err, l.seals.invalidate(gap.Segment, l.now()), l.removeDurably(layout.HoleMarkerName(gap.Segment)))
	}
	if err = errors.Join(err, l.saveManifest()); err != nil {
		return l.failUnlessFull("list the segments of "+l.name, err)
	}
	return nil
}
