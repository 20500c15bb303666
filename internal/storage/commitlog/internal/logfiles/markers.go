package logfiles

import (
	"slices"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// WasDiscarded reports whether a repair has left a marker for the records that it removed from an offset on.
func (d Dir) WasDiscarded(offset int64) bool {
	content, err := vfs.ReadFile(d.FS, d.Join(layout.HoleMarkerName(offset)))
	return err == nil && string(content) == layout.DiscardedHole
}

// DiscardedMarkers returns the offsets of the hole markers for which WasDiscarded is true.
func (d Dir) DiscardedMarkers(found *Listing) (offsets []int64) {
	for _, name := range found.Others {
		if offset, isMarker := layout.ParseHoleMarker(name); isMarker && d.WasDiscarded(offset) {
			offsets = append(offsets, offset)
		}
	}
	return offsets
}

// Cover makes missing offsets a part of a log with the given base offsets. It returns the base offsets of the empty
// segments that the log needs before its first or after its last one, and the offsets of the markers for all the holes.
func Cover(bases []int64, missing []selfheal.OffsetSpan) (added, markers []int64) {
	for _, span := range missing {
		if len(bases) == 0 || span.First < bases[0] {
			added = append(added, span.First)
			bases = slices.Concat([]int64{span.First}, bases)
		}
		if span.Last >= bases[len(bases)-1] {
			added = append(added, span.Last+1)
			bases = append(slices.Clip(bases), span.Last+1)
		}
		from, _ := slices.BinarySearch(bases, span.First+1)
		to, _ := slices.BinarySearch(bases, span.Last+1)
		markers = append(append(markers, span.First), bases[from:to]...)
	}
	return added, markers
}

// Markers decides which gaps of a log are holes. It does no I/O.
type Markers struct {
	Offsets []int64 // of the hole markers
	// Discarded lists the markers of records that a repair has removed. No replica can supply those to a log without
	// peers, so they count only while a transaction needs a decision.
	Discarded []int64
	Undecided bool // the log has undecided transactions

	CanRefetch, Compacted bool
	StartOffset           int64
	Known                 *dataloss.Log
}

// In returns the markers of the segment with the offsets [base, next).
func (m Markers) In(base, next int64) []int64 {
	return slices.DeleteFunc(slices.Clone(m.Offsets), func(offset int64) bool { return offset < base || offset >= next })
}

// Holes returns those gaps of a segment that its markers name. The segment has the offsets [base, next) and size bytes.
func (m Markers) Holes(base, next, size int64, gaps []segment.Corruption) (holes []segment.Corruption) {
	markers := m.In(base, next)
	if !m.CanRefetch && !m.Undecided {
		markers = slices.DeleteFunc(markers, func(offset int64) bool { return slices.Contains(m.Discarded, offset) })
	}
	soleCompacted := !m.CanRefetch && m.Compacted
	// Without a manifest, the gaps of a compacted file that was put back cannot be told from holes.
	putBack := size > 0 && (size == m.Known.Manifest.Sizes[base] || soleCompacted && !m.Known.WasCut(base))
	allMarked := slices.Contains(markers, base) && !putBack
	from := base + 1 // a marker belongs to the first gap that ends after it
	for _, gap := range gaps {
		if soleCompacted { // if the marked offset is back, the next gap is one that compaction has left
			from = max(from, gap.From)
		}
		marked := slices.ContainsFunc(markers, func(offset int64) bool { return from <= offset && offset < gap.To })
		from = gap.To
		if (allMarked || marked) && gap.To > m.StartOffset {
			holes = append(holes, gap)
		}
	}
	return holes
}
