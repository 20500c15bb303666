package logfiles

import (
	"slices"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/segment"
)

// findShortened returns the inactive segments whose indexes have an entry after their last batch, except those in
// lost. That proves a loss even in a compacted log, because every cleaner and repair replaces the indexes together
// with the log. It reads a segment only if that is empty or smaller than its recorded size.
func (d Dir) findShortened(known *dataloss.Log, found *Listing, seals map[int64]segment.Seal, lost []dataloss.Gap,
) (gaps []dataloss.Gap, _ error) {
	for i, base := range known.Segments[:len(known.Segments)-1] {
		next := known.Segments[i+1]
		if next <= known.StartOffset || slices.ContainsFunc(lost, func(g dataloss.Gap) bool { return g.Segment == base }) {
			continue
		}
		recordedSize := max(seals[base].SizeBytes, known.Manifest.Sizes[base])
		// A power loss can keep the indexes of a segment that was not synced, and lose its batches.
		if !known.Clean && recordedSize == 0 && next > known.RecoveryPoint {
			continue
		}
		info, err := d.statLog(found, base)
		if err != nil {
			return nil, err
		}
		if info.Size() >= max(recordedSize, 1) {
			continue
		}
		indexed := d.lastIndexedOffset(base)
		if indexed < max(base, known.StartOffset) || indexed >= next {
			continue
		}
		end, err := segment.ScanNextOffset(d.Files, d.Join(layout.FileName(base, layout.Log)), base)
		if err != nil {
			return nil, err
		}
		if end <= indexed {
			gaps = append(gaps, dataloss.Gap{Segment: base, From: end, Indexed: indexed})
		}
	}
	return gaps, nil
}

// lastIndexedOffset returns the highest offset in the last entries of a segment's offset and time index, or -1. An
// index that cannot be read proves nothing, and neither do the zeros of a preallocated one.
func (d Dir) lastIndexedOffset(base int64) int64 {
	options := func(kind string) index.Options {
		return index.Options{Files: d.Files, Name: d.Join(layout.FileName(base, kind)), BaseOffset: base, ReadOnly: true}
	}
	last := int64(-1)
	offsets := index.OpenOffsetIndex(options(layout.OffsetIndex))
	if e, ok, err := offsets.Last(); ok && err == nil && e.Pos > 0 {
		last = e.Offset
	}
	_ = offsets.Close() // nothing was written
	times := index.OpenTimeIndex(options(layout.TimeIndex))
	if e, ok, err := times.Last(); ok && err == nil && e.Timestamp > 0 {
		last = max(last, e.Offset)
	}
	_ = times.Close() // nothing was written
	return last
}
