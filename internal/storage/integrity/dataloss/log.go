package dataloss

import (
	"maps"
	"slices"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
)

// Bound is an offset at which a log should start or end.
type Bound struct {
	Offset  int64
	File    string // the file that the offset comes from, or "" if there is none
	Certain bool   // false if a healthy broker can leave the same files behind
}

// Log holds the checkpoint entries and file names that show which offsets a log should contain. A missing checkpoint
// entry counts as 0.
type Log struct {
	Clean                                     bool // the log was closed cleanly, and has not been opened since
	RecoveryPoint, HighWatermark, StartOffset int64
	StartListed                               bool   // StartOffset has a checkpoint entry
	FirstDirty                                int64  // compaction may have left gaps below this offset
	FirstAtShutdown                           *int64 // from [LocalStarts]
	Tiered                                    bool   // the leader epochs may also cover remote segments

	Segments, Snapshots []int64  // the offsets in the names of these files, ascending
	Others              []string // the names of the other files, except indexes
	Epochs              []checkpoint.EpochEntry
	Manifest            Manifest
}

// Start returns the expected first offset if the log's first segment begins after it, and the zero Bound otherwise.
// Segments must not be empty.
//
// Retention and DeleteRecords trim the leader epochs, so an epoch before the first segment shows a loss. For example,
// if the first epoch begins at offset 0, the first segment at 500, and the checkpointed log start offset is 200, then
// the offsets from 200 to 499 are lost. The cases below go from the most reliable evidence to the least.
func (l *Log) Start() (b Bound) {
	deleting := l.mayBeDeleting()
	switch {
	case l.FirstAtShutdown != nil:
		b = Bound{*l.FirstAtShutdown, layout.LocalStartsFile, true}
	case l.Tiered, deleting && !l.Clean:
		// The epochs prove nothing: they may cover remote segments, or a crash may have interrupted retention.
	case len(l.Epochs) > 0:
		b = Bound{l.Epochs[0].StartOffset, checkpoint.LeaderEpochFile, !deleting}
	case len(l.Manifest.Sizes) > 0 && !slices.Contains(l.Others, checkpoint.LeaderEpochFile):
		// An empty epoch file does not count: another broker's retention leaves one, and does not update the manifest.
		b = Bound{slices.Min(slices.Collect(maps.Keys(l.Manifest.Sizes))), layout.ManifestFile, !deleting}
	case l.Clean && l.StartListed:
		b = Bound{l.StartOffset, checkpoint.LogStartOffsetFile, false}
	}
	b.Offset = max(b.Offset, l.StartOffset)
	if b.File == "" || b.Offset >= l.Segments[0] {
		return Bound{}
	}
	return b
}

// mayBeDeleting reports whether retention may have deleted the segment in which the leader epochs begin, and stopped
// before it trimmed them. A *.deleted file shows that, unless it is left from an earlier segment or from a compaction.
func (l *Log) mayBeDeleting() bool {
	// A *.deleted file below this base offset explains nothing. Without a manifest, every such file counts.
	minBase := int64(-1)
	for base := range l.Manifest.Sizes {
		if len(l.Epochs) > 0 && base <= max(l.Epochs[0].StartOffset, l.StartOffset) {
			minBase = max(minBase, base)
		}
	}
	if minBase >= 0 && !l.manifestOutdated() {
		minBase = max(minBase, l.Manifest.CompactedTo)
	}
	return slices.ContainsFunc(l.Others, func(name string) bool {
		base, kind, _ := layout.ParseFile(name)
		return kind == layout.Log+segment.DeletedSuffix && minBase <= base && base < l.Segments[0]
	})
}

// End returns the highest offset that the log has reached. After a crash, only [Log.DurableEnd] is certain.
func (l *Log) End() Bound {
	b := Bound{l.RecoveryPoint, checkpoint.RecoveryPointFile, l.Clean}
	if l.HighWatermark > b.Offset {
		b.Offset = l.HighWatermark
		b.File = checkpoint.HighWatermarkFile
	}
	if n := len(l.Snapshots); n > 0 && l.Snapshots[n-1] > b.Offset && len(l.Segments) > 0 {
		b.Offset = l.Snapshots[n-1]
		b.File = layout.FileName(l.Snapshots[n-1], layout.Snapshot)
	}
	if n := len(l.Epochs); n > 0 && l.Epochs[n-1].StartOffset > b.Offset {
		b.Offset = l.Epochs[n-1].StartOffset
		b.File = checkpoint.LeaderEpochFile
	}
	return b
}

// DurableEnd returns the end of the flushed and committed records, which survive a power loss and a change of leader.
func (l *Log) DurableEnd() int64 { return min(l.RecoveryPoint, l.HighWatermark) }

// Gap describes a segment that is missing, or incomplete.
type Gap struct {
	Segment int64 // base offset of the segment
	From    int64 // where the records before the gap end
	Indexed int64 // an offset in the gap that an index proves to have existed, or 0
	// Unrecorded means that only its index shows the segment, so it may never have been synced.
	Unrecorded bool
}

// Gaps returns the losses between segments that the manifest or the seals prove, in order. Missing offsets alone prove
// nothing, because a follower copies the gaps of its leader. A loss needs a segment that is missing or shorter than its
// recorded size, and offsets that are missing at the same place.
//
// sizeOf and endOf return the size and the next offset of Segments[i]. endOf is called only if a recorded size points
// to a loss, and only once per segment.
func (l *Log) Gaps(seals map[int64]segment.Seal, sizeOf, endOf func(i int) (int64, error)) (gaps []Gap, err error) {
	ends := map[int]int64{}
	sizes := l.expectedSizes(seals)
	for _, base := range slices.Sorted(maps.Keys(sizes)) {
		i, present := slices.BinarySearch(l.Segments, base)
		if !present {
			i-- // the segment before the missing one
		}
		if i < 0 || i == len(l.Segments)-1 || l.Segments[i+1] <= l.StartOffset {
			continue // Start and End check the two ends of the log, and deleted records do not matter
		}
		size, err := sizeOf(i)
		if err != nil {
			return nil, err
		}
		if sizes[base] == 0 || present && size >= sizes[base] {
			continue
		}
		if _, scanned := ends[i]; !scanned {
			if ends[i], err = endOf(i); err != nil {
				return nil, err
			}
		}
		if ends[i] < l.Segments[i+1] && (present || ends[i] <= base) { // otherwise the size predates a truncation
			gaps = append(gaps, Gap{Segment: base, From: ends[i]})
		}
	}
	return gaps, nil
}

// expectedSizes returns the recorded sizes of the segments that no cleaner can have replaced since.
func (l *Log) expectedSizes(seals map[int64]segment.Seal) map[int64]int64 {
	sizes := map[int64]int64{}
	for base, seal := range seals {
		if base >= l.FirstDirty {
			sizes[base] = seal.SizeBytes
		}
	}
	outdated := l.manifestOutdated()
	for base, size := range l.Manifest.Sizes {
		if base >= l.FirstDirty || !outdated {
			sizes[base] = size
		}
	}
	return sizes
}

// manifestOutdated reports whether a broker that does not maintain the manifest has compacted or rolled the log. A roll
// counts because an interrupted compaction replaces segments without moving the cleaner's checkpoint.
func (l *Log) manifestOutdated() bool {
	if n := len(l.Segments); l.Clean && n > 1 {
		if _, listed := l.Manifest.Sizes[l.Segments[n-2]]; !listed {
			return true
		}
	}
	return l.FirstDirty > l.Manifest.CompactedTo
}

// MarkedGaps returns the segments that have a hole marker.
func (l *Log) MarkedGaps() (gaps []Gap) {
	for _, name := range l.Others {
		if offset, ok := layout.ParseHoleMarker(name); ok {
			gap := Gap{Segment: offset, From: offset}
			if i, present := slices.BinarySearch(l.Segments, offset); !present && i > 0 {
				gap.From = l.Segments[i-1] // another broker may have merged the segment into this one
			}
			gaps = append(gaps, gap)
		}
	}
	return gaps
}
