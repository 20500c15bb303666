package web

import "tidemark/internal/observe/timeline"

// accuracy states what the bars count, and how far they may be from a scan of the log.
type accuracy struct {
	Exact bool
	Other string // the address of the other way to count, if it is on offer

	Within     int64 // offsets
	Late       int64 // offsets for which time stands still or goes back
	Unverified bool
	Compacted  bool
	Timeless   bool // the index of some segment has no timestamp
	Hidden     bool // some timestamp jumps ahead
	// Described is set if remote segments lack their indexes, to the number for which those would be read.
	Described int
}

func (v *view) accuracy() accuracy {
	if v.exact {
		return accuracy{Exact: true, Other: v.address("exact", "")}
	}
	a := accuracy{Compacted: v.loaded[0].timeline.Config().CleanupPolicy.Compact(),
		Timeless: v.measureLookups().Timeless > 0}
	for _, b := range v.bars {
		a.Within = max(a.Within, b.Offsets.About-b.Offsets.Least, b.Offsets.Most-b.Offsets.About)
		a.Late, a.Unverified, a.Hidden = a.Late+b.Late, a.Unverified || b.Unverified, a.Hidden || b.Hidden > 0
	}
	if v.hasDescribed() {
		a.Described = timeline.RefinedSegments
	}
	if v.bytes <= maxExactBytes {
		a.Other = v.address("exact", "1")
	}
	return a
}
