package recovery

import (
	"cmp"
	"maps"
	"slices"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/segment"
)

// surveyLeftovers lists the directory, and looks for an interrupted replacement.
func (r *Recovery) surveyLeftovers() (err error) {
	if r.found, err = r.o.Dir.List(); err != nil {
		return err
	}
	if r.survey.ManifestOutdated, err = r.manifestOutdated(); err != nil || r.survey.ManifestOutdated {
		return err
	}
	r.survey.Leftovers, err = r.o.Dir.FindLeftovers(r.found)
	return err
}

// manifestOutdated reports whether a .swap file differs in size from the listed segment that it replaces.
func (r *Recovery) manifestOutdated() (bool, error) {
	for _, name := range r.found.Others {
		base, kind, _ := layout.ParseFile(name)
		if kind != layout.Log+segment.SwapSuffix || !r.o.Kind.InCluster() {
			continue
		}
		m, err := dataloss.ReadManifest(r.o.Dir.FS, r.o.Dir.Path)
		if err != nil {
			return false, err
		}
		swap, err := r.o.Dir.FS.Stat(r.o.Dir.Join(name))
		if err != nil {
			return false, err
		}
		if size, listed := m.Sizes[base]; listed && size != swap.Size() {
			return true, nil
		}
	}
	return false, nil
}

// surveyLosses finds the segments that the small files prove to be missing or shortened, and lists all segments.
func (r *Recovery) surveyLosses() error {
	s := &r.survey
	r.collectEvidence()
	lost, explained, err := r.findLosses()
	if err != nil {
		return err
	}
	var missing []int64
	if s.FindHoles && len(r.found.Logs) == 0 {
		missing = s.lostOnlySegment()
	}
	for _, gap := range lost {
		s.Lost = append(s.Lost, max(gap.Segment, gap.From, gap.Indexed))
		missing = append(missing, gap.Segment)
		if gap.Unrecorded {
			s.Unrecorded = append(s.Unrecorded, gap.Segment)
		}
	}
	for _, gap := range slices.Concat(lost, explained) {
		s.Changed = append(s.Changed, gap.Segment)
	}
	bases := union(r.found.Logs, missing)
	added, markers := logfiles.Cover(bases, r.o.Missing)
	s.Lost = append(s.Lost, markers...)
	bases = union(bases, added)
	s.Segments = make([]Segment, len(bases))
	for i, base := range bases {
		next, exists := slices.BinarySearch(r.found.Logs, base)
		s.Segments[i] = Segment{Base: base, Missing: !exists}
		if exists || !slices.Contains(s.Changed, base) {
			continue
		}
		info, err := r.o.Dir.FS.Stat(r.logPath(r.found.Logs[next]))
		if err != nil {
			return err
		}
		s.Segments[i].NextModified = info.ModTime()
	}
	return nil
}

func union(sorted, more []int64) []int64 {
	if len(more) == 0 {
		return sorted
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(sorted, more))))
}

// collectEvidence combines the checkpoint entries with the file names and the leader epochs.
func (r *Recovery) collectEvidence() {
	s := &r.survey
	s.Known = dataloss.Log{
		Clean: s.Clean, RecoveryPoint: s.checkpointedEnd(), HighWatermark: s.HighWatermark, StartOffset: s.StartOffset,
		FirstDirty: s.FirstDirty, FirstAtShutdown: s.FirstAtShutdown, Tiered: s.MayHaveBeenTiered,
		Segments: r.found.Logs, Snapshots: r.found.Snapshots, Others: r.found.Others, Epochs: r.epochs.Entries(),
	}
	s.RecordedEnd = s.Known.End().Offset
	if !r.found.Has(checkpoint.LeaderEpochFile) {
		s.Known.Epochs = nil // they were derived from the remaining batches
	}
	s.Orphans = r.found.Orphans()
	s.OrphanFiles = r.found.OrphanFiles()
	for _, gap := range s.Known.MarkedGaps() {
		s.HoleMarkers = append(s.HoleMarkers, gap.Segment)
	}
	if s.Kind != Replica {
		s.Discarded = r.o.Dir.DiscardedMarkers(r.found)
	}
}

// findLosses returns the segments that are missing or shortened, and those whose change has another explanation.
func (r *Recovery) findLosses() (lost, explained []dataloss.Gap, err error) {
	s := &r.survey
	switch {
	case s.Kind == Replica:
		var ranges *logfiles.LostRanges
		if ranges, err = r.o.Dir.FindLosses(&s.Known, r.found); ranges != nil {
			lost = slices.Concat(s.lostFirstSegments(), ranges.Gaps)
		}
	case s.FindHoles && len(r.found.Logs) > 0:
		lost, explained, err = r.o.Dir.FindSoleLosses(&s.Known, r.found, s.Compacted)
	}
	if len(s.splitInto) > 0 { // the first round has marked the losses, and a split leaves a shorter segment
		return nil, nil, err
	}
	return lost, explained, err
}

// lostFirstSegments returns the segments that are missing before the first one.
func (s *Survey) lostFirstSegments() []dataloss.Gap {
	known := &s.Known
	start := known.Start()
	if !start.Certain {
		// Only a marker shows that a backfill was interrupted while it replaced the first segment of a tiered log.
		marked := known.MarkedGaps()
		if !s.Tiered || len(marked) == 0 {
			return nil
		}
		first := slices.MinFunc(marked, func(a, b dataloss.Gap) int { return cmp.Compare(a.Segment, b.Segment) })
		if start.Offset = max(first.Segment, known.StartOffset); start.Offset >= known.Segments[0] {
			return nil
		}
	}
	return known.SegmentsFrom(start.Offset, maps.Keys(known.Manifest.Sizes))
}

// lostOnlySegment returns where a log began that has lost all its segments, or nothing if it had no records. In a
// tiered log they all count as missing until the leader has compared the log with remote storage, and continues after
// the uploaded records.
func (s *Survey) lostOnlySegment() []int64 {
	start, lost := s.Known.StartWithoutSegments()
	if s.Tiered {
		start = s.Known.StartOffset
		lost = start < s.knownEnd()
	}
	if !lost {
		return nil
	}
	return []int64{start}
}
