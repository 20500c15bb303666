package logfiles

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
)

// A replica that suspects a loss can fetch the offsets again. In a partition's only replica, a hole stops the consumers
// until an operator acts, so it needs a proof that nothing else explains: neither an interrupted compaction or deletion
// by any broker, nor "tidemark log repair".

// FindSoleLosses returns the segments that are certainly missing or shortened, except at the end of the log. It also
// returns the gaps that have another explanation, whose verification records are outdated. The log must have a
// segment.
func (d Dir) FindSoleLosses(known *dataloss.Log, found *Listing, compacted bool,
) (lost, explained []dataloss.Gap, err error) {
	if err := d.readManifest(known); err != nil {
		return nil, nil, err
	}
	start := known.Start()
	lostStart := start.Certain && !known.Tiered
	if len(known.Segments) < 2 && !lostStart {
		return nil, nil, nil
	}
	seals, metadata, err := verification.ReadAll(d.FS, d.Path)
	if err != nil {
		return nil, nil, err
	}
	var gaps []dataloss.Gap
	if !compacted { // compaction changes sizes and removes files before it is checkpointed
		unrecorded := map[int64]bool{}
		for _, base := range found.Orphans() {
			unrecorded[base] = seals[base].SizeBytes+metadata[base].SizeBytes+known.Manifest.Sizes[base] == 0
			seals[base] = segment.Seal{SizeBytes: 1}
		}
		if gaps, err = d.findGaps(known, found, seals); err != nil {
			return nil, nil, err
		}
		for i := range gaps {
			gaps[i].Unrecorded = unrecorded[gaps[i].Segment]
		}
	}
	if lostStart {
		bases := slices.AppendSeq(slices.Collect(maps.Keys(seals)), maps.Keys(known.Manifest.Sizes))
		lost = known.SegmentsFrom(start.Offset, slices.Values(bases))
	}
	stat := func(base int64) (fs.FileInfo, error) { return d.statLog(found, base) }
	removed, err := known.RemovedSegments(metadata, stat)
	if err != nil {
		return nil, nil, err
	}
	for _, gap := range slices.Concat(gaps, removed) {
		info, err := stat(gap.Segment)
		switch {
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return nil, nil, err
		case err == nil && (known.TailWasCut(gap.Segment, info.Size()) || d.WasDiscarded(gap.From)),
			err != nil && known.WasDeleting(gap.Segment):
			explained = append(explained, gap)
		default:
			lost = append(lost, gap)
		}
	}
	shortened, err := d.findShortened(known, found, seals, lost)
	return append(lost, shortened...), explained, err
}
