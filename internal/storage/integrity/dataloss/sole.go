package dataloss

import (
	"io/fs"
	"iter"
	"maps"
	"slices"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
)

// After a crash, the end of the log is compared with the last checkpoints, which are seconds old if each append is
// synced, and can otherwise be a minute old. In a tiered topic, the broker first takes back what it has uploaded, so
// only the later offsets stay missing.

// SegmentsFrom returns the segments that are missing from an offset up to the first segment. recorded holds the base
// offsets that the log is known to have had.
func (l *Log) SegmentsFrom(start int64, recorded iter.Seq[int64]) []Gap {
	gaps := []Gap{{Segment: start}}
	for _, base := range slices.Compact(slices.Sorted(recorded)) {
		if base <= start { // the log start offset may lie inside a batch
			gaps[0].Segment = base
		} else if base < l.Segments[0] {
			gaps = append(gaps, Gap{Segment: base})
		}
	}
	return gaps
}

// RemovedSegments returns the segments whose files are missing, although the segment before them is unchanged since
// their metadata was recorded. Compaction cannot explain that, whichever broker has run it: it merges a segment only
// into the previous one, which gets the modification time of the last segment that it includes.
func (l *Log) RemovedSegments(metadata map[int64]segment.Metadata, stat func(base int64) (fs.FileInfo, error),
) (gaps []Gap, _ error) {
	recorded := slices.Sorted(maps.Keys(metadata))
	for i, base := range l.Segments[:len(l.Segments)-1] {
		previous, found := metadata[base]
		next := l.Segments[i+1]
		if !found || previous.NextBase >= next || next <= l.StartOffset {
			continue
		}
		from, _ := slices.BinarySearch(recorded, previous.NextBase)
		to, _ := slices.BinarySearch(recorded, next)
		hadRecords, sameTime := false, false
		for _, missing := range recorded[from:to] {
			hadRecords = hadRecords || metadata[missing].SizeBytes > 0
			sameTime = sameTime || metadata[missing].ModifiedNs/1e6 == previous.ModifiedNs/1e6 // Kafka keeps only ms
		}
		info, err := stat(base)
		if err != nil {
			return nil, err
		}
		if hadRecords && !sameTime && info.Size() == previous.SizeBytes && info.ModTime().UnixNano() == previous.ModifiedNs {
			gaps = append(gaps, Gap{Segment: previous.NextBase, From: previous.NextBase})
		}
	}
	return gaps, nil
}

// WasDeleting reports whether a crash has interrupted the deletion of a segment. Its rename can reach the disk before
// those of the earlier segments.
func (l *Log) WasDeleting(base int64) bool {
	return !l.Clean && slices.Contains(l.Others, layout.FileName(base, layout.Log+segment.DeletedSuffix))
}

// WasCut reports whether a cut-* file shows that bytes were removed from a segment.
func (l *Log) WasCut(base int64) bool {
	return slices.ContainsFunc(l.Others, func(name string) bool {
		cutBase, _, ok := layout.ParseCutName(name)
		return ok && cutBase == base
	})
}

// TailWasCut reports whether a cut-* file shows that a repair has shortened a segment to exactly this size. A file for
// position 0 shows nothing, because "tidemark log cut" keeps its copy of a whole segment under that name.
func (l *Log) TailWasCut(base, size int64) bool {
	return size > 0 && slices.ContainsFunc(l.Others, func(name string) bool {
		cutBase, pos, ok := layout.ParseCutName(name)
		return ok && cutBase == base && pos == size
	})
}

// LostEnd returns the offset that the log of a partition's only replica has certainly reached, but at least end, where
// its last segment ends. That segment has the given base offset and size.
func (l *Log) LostEnd(end, base, size int64) int64 {
	// If one checkpoint has the end of a cleanly closed log, any higher value is wrong. An entry of 0 may be missing.
	confirmed := end > 0 && (l.RecoveryPoint == end || l.HighWatermark == end)
	// A truncation renames the last segments before it lowers the checkpoints.
	truncating := !l.Clean && slices.ContainsFunc(l.Others, func(name string) bool {
		deleted, kind, _ := layout.ParseFile(name)
		return kind == layout.Log+segment.DeletedSuffix && deleted > base
	})
	switch {
	case truncating || l.TailWasCut(base, size):
		return end
	case l.Clean && !confirmed:
		return max(end, l.End().Offset)
	}
	return max(end, l.DurableEnd())
}

// StartWithoutSegments returns where a log began that has no segment left, and whether it has certainly lost records.
func (l *Log) StartWithoutSegments() (start int64, lost bool) {
	start = l.StartOffset
	if len(l.Epochs) > 0 {
		start = max(start, l.Epochs[0].StartOffset)
	}
	return start, !l.Tiered && start < l.LostEnd(start, start, 0)
}
