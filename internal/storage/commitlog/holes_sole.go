package commitlog

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"math"
	"slices"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
)

// A replica that suspects a loss can fetch the offsets again. In a partition's only replica, a hole stops the consumers
// until an operator acts, so it needs a proof that nothing else explains: neither an interrupted compaction or deletion
// by any broker, nor "tidemark log repair".

// findSoleLosses returns the segments that are certainly missing or shortened, except at the end of the log. It also
// returns the gaps that have another explanation, whose verification records are outdated. orphans are the base offsets
// of indexes without a log. The log must have a segment.
func (r *Reader) findSoleLosses(known *dataloss.Log, orphans []int64) (lost, explained []dataloss.Gap, err error) {
	if err := r.readManifest(known); err != nil {
		return nil, nil, err
	}
	start := known.Start()
	lostStart := start.Certain && !known.Tiered
	if len(known.Segments) < 2 && !lostStart {
		return nil, nil, nil
	}
	seals, metadata, err := verification.ReadAll(r.o.FS, r.Dir())
	if err != nil {
		return nil, nil, err
	}
	var gaps []dataloss.Gap
	if !r.config().CleanupPolicy.Compact() { // compaction changes sizes and removes files before it is checkpointed
		for _, base := range orphans {
			seals[base] = segment.Seal{SizeBytes: 1}
		}
		if gaps, err = r.findGaps(known, seals); err != nil {
			return nil, nil, err
		}
	}
	if lostStart {
		bases := slices.AppendSeq(slices.Collect(maps.Keys(seals)), maps.Keys(known.Manifest.Sizes))
		lost = known.SegmentsFrom(start.Offset, slices.Values(bases))
	}
	stat := func(base int64) (fs.FileInfo, error) { return r.o.FS.Stat(r.path(layout.FileName(base, layout.Log))) }
	removed, err := known.RemovedSegments(metadata, stat)
	if err != nil {
		return nil, nil, err
	}
	for _, gap := range slices.Concat(gaps, removed) {
		info, err := stat(gap.Segment)
		switch {
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return nil, nil, err
		case err == nil && (known.TailWasCut(gap.Segment, info.Size()) || r.wasDiscarded(gap.From)),
			err != nil && known.WasDeleting(gap.Segment):
			explained = append(explained, gap)
		default:
			lost = append(lost, gap)
		}
	}
	shortened, err := r.findShortened(known, seals, lost)
	return append(lost, shortened...), explained, err
}

// wasDiscarded reports whether a repair has left a marker for the records that it removed from an offset on.
func (r *Reader) wasDiscarded(offset int64) bool {
	return r.marksDiscardedHole(layout.HoleMarkerName(offset))
}

// MissingRanges returns the offsets that the log in a directory has certainly lost, in order, and changes nothing on
// disk. known holds the checkpoint entries of the partition, and whether it may be tiered. Unless the directory was
// closed cleanly, o.Sole must be set for a check of the log's end, because other replicas are truncated.
func MissingRanges(o Options, known dataloss.Log) (missing []selfheal.OffsetSpan, err error) {
	r := newOffline(o)
	defer r.Close()
	found, err := r.list()
	if err != nil {
		return nil, err
	}
	if epochs, err := checkpoint.OpenLeaderEpochs(r.o.FS, r.path(checkpoint.LeaderEpochFile)); err == nil {
		known.Epochs = epochs.Entries()
	}
	add := func(from, to int64) {
		if from = max(from, known.StartOffset); from < to {
			missing = append(missing, selfheal.OffsetSpan{First: from, Last: to - 1})
		}
	}
	checksEnd := known.Clean || o.Sole
	known.Others = found.others
	if found, err = r.finishSwap(found); err != nil {
		return nil, err
	}
	if len(found.logs) == 0 {
		if start, lost := known.StartWithoutSegments(); lost && checksEnd {
			add(start, known.LostEnd(start, start, 0))
		} else if known.Tiered && checksEnd { // the earlier segments may be in remote storage
			base, err := r.lastKnownBase(found)
			if err != nil {
				return nil, err
			}
			add(base, known.LostEnd(base, base, 0))
		}
		return missing, nil
	}
	known.Segments = found.logs
	known.Snapshots = found.snapshots
	r.loadUndecided(found)
	r.setSegments(r.openSegments(found))
	segments := r.currentSegments()
	lost, _, err := r.findSoleLosses(&known, found.orphans())
	if err != nil {
		return nil, err
	}
	for _, gap := range lost {
		next, _ := slices.BinarySearch(found.logs, gap.Segment+1)
		add(max(gap.Segment, gap.From), found.logs[next])
	}
	last := len(segments) - 1
	allMarked := known.MarkedGaps()
	for i, s := range segments {
		next := int64(math.MaxInt64)
		if i < last {
			next = found.logs[i+1]
		}
		var markers []int64
		for _, marked := range allMarked {
			if s.BaseOffset() <= marked.Segment && marked.Segment < next {
				markers = append(markers, marked.Segment)
			}
		}
		if markers == nil {
			continue
		}
		holes, err := r.markedHoles(s, next, markers, &known)
		if err != nil {
			return nil, err
		}
		for _, h := range holes {
			if h.To < math.MaxInt64 { // the end of the log is checked below
				add(h.From, h.To)
			}
		}
	}
	if checksEnd && known.End().Offset > found.logs[last] {
		end, pos, err := endOfLastSegment(segments[last])
		size, sizeErr := segments[last].Size()
		if err = cmp.Or(err, sizeErr); err != nil {
			return nil, err
		}
		if pos == size && !r.wasDiscarded(end) { // otherwise the records may be in the corrupt bytes
			add(end, known.LostEnd(end, found.logs[last], size))
		}
	}
	return mergeSpans(missing), nil
}

// lastKnownBase returns the base offset of the last segment of a log whose .log files are all gone, or math.MaxInt64 if
// no file shows it.
func (r *Reader) lastKnownBase(found *dirListing) (int64, error) {
	_, metadata, err := verification.ReadAll(r.o.FS, r.Dir())
	bases := found.orphans()
	for _, m := range metadata {
		bases = append(bases, m.NextBase)
	}
	if len(bases) == 0 {
		return math.MaxInt64, err
	}
	return slices.Max(bases), err
}

func mergeSpans(spans []selfheal.OffsetSpan) (merged []selfheal.OffsetSpan) {
	slices.SortFunc(spans, func(a, b selfheal.OffsetSpan) int { return cmp.Compare(a.First, b.First) })
	for _, s := range spans {
		if n := len(merged); n > 0 && s.First <= merged[n-1].Last+1 {
			merged[n-1].Last = max(merged[n-1].Last, s.Last)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}
