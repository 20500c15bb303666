package recovery

import (
	"io/fs"
	"slices"
	"syscall"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/segment"
)

// Plan says what a log keeps, and what changes in its directory. In addition, the indexes and producer snapshots of
// every verified segment are replaced.
type Plan struct {
	// Repeat is set if the plan is only a first step, after which recovery starts over.
	Repeat Repeat

	Leftovers logfiles.Leftovers
	// Remove lists the indexes that have no .log file.
	Remove []string
	// HoleMarkers holds the offsets that get a marker file, and Recreate the base offsets of the missing segments, which
	// become empty files. The log thus keeps its start offset, and each segment can be repaired on its own.
	HoleMarkers, Recreate []int64

	// Tails says what happens to the bytes after the last good batch of each segment that has any.
	Tails []TailPlan
	// Keep is the number of segments that stay in the log. The later ones are renamed to cut-* files.
	Keep int
	// Split is the base offset of the segment to split, if Repeat is AfterSplit.
	Split int64

	// Start is the log start offset. End is where the kept segments end, before any Truncation.
	Start, End int64
	// Roll means that appends need a new segment, because the log has none, or its last one is corrupt or incomplete.
	// Kafka's recovery, which deletes everything from the first bad batch on, could otherwise delete the new records.
	Roll bool
	// LostEnd is set if records are missing before End. Their offsets are not reused.
	LostEnd *LostEnd
	// Marked lists the segments that have a hole marker. Reads fail in their holes.
	Marked []MarkedSegment

	// Truncation is set if a write before End was lost in a crash. The log then ends at that offset instead, and the
	// later bytes move to cut-* files.
	Truncation *int64
}

// FinalEnd returns the log end offset after the plan.
func (p *Plan) FinalEnd() int64 {
	if p.Truncation != nil {
		return *p.Truncation
	}
	return p.End
}

// Repeat is the reason why recovery starts over.
type Repeat uint8

// The reasons to start over.
const (
	Final Repeat = iota
	// WithoutManifest removes the manifest and the verification records. The shorter segments that another broker has
	// written would otherwise look like losses.
	WithoutManifest
	// AfterSwap completes an interrupted replacement of segments.
	AfterSwap
	// AfterSplit splits a segment whose offsets span more than an index can hold. If that is not possible, the rest of
	// the plan applies.
	AfterSplit
	// WithoutStart makes a replica ignore a log start offset beyond its records. The leader will report the correct one.
	// Starting at a wrong one would skip records, and delete them on all replicas once this one becomes the leader.
	WithoutStart
)

// TailPlan is the decision about the bytes after the last good batch of a segment.
type TailPlan struct {
	Index  int // of the segment in the survey
	Action TailAction
	To     int64 // for KeepCorrupt, the offset after the records that the tail has held
}

// TailAction is what happens to a tail.
type TailAction uint8

// The actions for a tail.
const (
	KeepCorrupt TailAction = iota // it stays, and reads of its offsets fail until it is repaired
	DropZeros                     // it is truncated, and holds nothing worth a copy
	Cut                           // it is truncated, and moves to a cut-* file
)

// LostEnd describes the records that are missing at the end of a log.
type LostEnd struct {
	From int64
	// IsHole means that consumers stop at From until the records are back or given up. Otherwise they skip the offsets.
	IsHole bool
}

// MarkedSegment is a segment with a hole marker. If it has no holes, its records are back.
type MarkedSegment struct {
	Index int
	Holes []segment.Corruption
}

// Decide returns the plan for a survey. It does no I/O. It fails only if a log without other replicas would have to
// truncate bytes that the disk cannot read at present.
//
// Each step builds on the earlier ones:
//
//  1. An interrupted replacement is completed first, because it changes which segments the log has.
//  2. Missing and shortened segments get hole markers, unless a crash has taken the end of the log (decideUnwritten).
//  3. Bad bytes stay, as corrupt, if a good batch follows anywhere in the log, or if the log is known to have been
//     longer. The log ends at the first other bad byte (decideTails).
//  4. The log end offset comes from the last batch, unless that would reuse offsets (decideEnd).
//  5. The gaps that a marker names become holes (decideHoles).
//  6. After a crash, the log is truncated at the first write that did not reach the disk (plan_crash.go).
func Decide(s *Survey) (*Plan, error) {
	switch {
	case s.ManifestOutdated:
		return &Plan{Repeat: WithoutManifest}, nil
	case len(s.Leftovers.Swaps) > 0:
		return &Plan{Repeat: AfterSwap, Leftovers: s.Leftovers}, nil
	}
	p := planner{s, &Plan{Leftovers: s.Leftovers, Remove: s.OrphanFiles, HoleMarkers: slices.Clone(s.Lost)}}
	for i := range s.Segments {
		if s.Segments[i].Missing {
			p.plan.Recreate = append(p.plan.Recreate, s.Segments[i].Base)
		}
	}
	p.plan.Keep = p.firstOverlap()
	p.decideUnwritten()
	if err := p.decideTails(); err != nil {
		return nil, err
	}
	p.decideEnd()
	p.decideHoles()
	p.decideTruncation()
	if i := slices.IndexFunc(p.kept(), func(s Segment) bool { return s.Overflows }); i >= 0 && p.plan.Repeat == Final {
		p.plan.Repeat = AfterSplit
		p.plan.Split = s.Segments[i].Base
	}
	return p.plan, nil
}

// planner fills in a plan.
type planner struct {
	*Survey
	plan *Plan
}

// kept returns the segments that stay in the log.
func (p *planner) kept() []Segment { return p.Segments[:p.plan.Keep] }

// overlaps reports whether segment i begins before the previous one ends. Only an empty segment can, because the base
// offset of any other is the limit for the previous batches.
func (s *Survey) overlaps(i int) bool {
	return !s.Clean && s.Segments[i-1].Verified && s.Segments[i].Base < s.Segments[i-1].Next
}

// firstOverlap returns the index of the first segment that overlaps, or else the number of segments.
func (s *Survey) firstOverlap() int {
	for i := 1; i < len(s.Segments); i++ {
		if s.overlaps(i) {
			return i
		}
	}
	return len(s.Segments)
}

// lastWithBatches returns the index of the last segment with a good batch. It looks no further back than the verified
// segments at the end of the log reach.
func lastWithBatches(segments []Segment) int {
	i := len(segments) - 1
	for i > 0 && segments[i].GoodBytes == 0 && segments[i-1].Verified {
		i--
	}
	return i
}

// decideTails sets Tails, and may lower Keep.
func (p *planner) decideTails() error {
	segments := p.kept()
	if len(segments) == 0 {
		return nil
	}
	lastGood := lastWithBatches(segments)
	recordsFollowed := segments[lastGood].Next < p.knownEnd() // the last good batch was not the last one
	for i := range segments {
		s := &segments[i]
		if !s.Verified || s.Tail.Bytes == 0 {
			continue
		}
		tail := TailPlan{Index: i, Action: KeepCorrupt}
		isLast := i == len(segments)-1
		goodBatchFollows := i < lastGood
		switch {
		case goodBatchFollows && s.Tail.Zeros && s.Next == segments[i+1].Base: // preallocated space; no offset is missing
			tail.Action = DropZeros
		case goodBatchFollows, recordsFollowed && !isLast:
			tail.To = segments[i+1].Base
		case isLast && p.reached(s) > s.Next:
			tail.To = p.reached(s)
		default:
			return p.endAt(i)
		}
		p.plan.Tails = append(p.plan.Tails, tail)
	}
	return nil
}

// endAt ends the log after the last good batch of segment i.
func (p *planner) endAt(i int) error {
	s := &p.Segments[i]
	if s.Tail.Unreadable && p.Kind != Replica { // there is no other copy, and the disk may read these bytes again
		return &fs.PathError{Op: "read", Path: s.File, Err: syscall.EIO}
	}
	tail := TailPlan{Index: i, Action: Cut}
	if s.Tail.Zeros {
		tail.Action = DropZeros
	}
	p.plan.Tails = append(p.plan.Tails, tail)
	p.plan.Keep = i + 1
	return nil
}

// keptTail returns the tail of segment i if it stays in the log.
func (p *planner) keptTail(i int) (c segment.Corruption, kept bool) {
	j := slices.IndexFunc(p.plan.Tails, func(t TailPlan) bool { return t.Index == i })
	if j < 0 || p.plan.Tails[j].Action != KeepCorrupt {
		return c, false
	}
	return p.Segments[i].tailRange(p.plan.Tails[j].To), true
}

// tailRange describes the tail as corruption that has held the offsets below to.
func (s *Segment) tailRange(to int64) segment.Corruption {
	return segment.Corruption{Pos: s.GoodBytes, End: s.GoodBytes + s.Tail.Bytes, From: s.Next, To: to, Err: s.Tail.Cause}
}

// sizeOf returns the length of segment i after the plan.
func (p *planner) sizeOf(i int) int64 {
	s := &p.Segments[i]
	if _, kept := p.keptTail(i); kept || !s.Verified {
		return s.GoodBytes + s.Tail.Bytes
	}
	return s.GoodBytes
}

// decideEnd sets Start, End, Roll and LostEnd.
func (p *planner) decideEnd() {
	plan := p.plan
	plan.End = p.StartOffset
	plan.Roll = true
	if i := plan.Keep - 1; i >= 0 {
		tail, keepsTail := p.keptTail(i)
		plan.End = max(p.Segments[i].Next, tail.To)
		plan.Roll = (keepsTail || len(p.Segments[i].Corruption) > 0) && p.Kind != MetadataLog
	}
	p.decideLostEnd()
	switch {
	case p.Kind == Replica && p.StartOffset > 0 && (plan.End < p.StartOffset || plan.Keep == 0):
		plan.Repeat = WithoutStart
	case plan.End < p.StartOffset: // all its records were deleted
		plan.Keep = 0
		plan.End = p.StartOffset
		plan.Roll = true
	}
	firstBase := plan.End
	if plan.Keep > 0 {
		firstBase = p.Segments[0].Base
	}
	plan.Start = p.logStart(firstBase)
}

// decideLostEnd moves End past the records that a log without other replicas has lost at its end.
func (p *planner) decideLostEnd() {
	plan := p.plan
	switch proven, known := p.provenEnd(), p.knownEnd(); {
	case plan.End < proven:
		plan.HoleMarkers = append(plan.HoleMarkers, plan.End)
		plan.LostEnd = &LostEnd{From: plan.End, IsHole: true}
		plan.End = proven
		plan.Roll = true
	case plan.End >= known:
	case p.Tiered && plan.Keep == 0: // the log continues after its remote segments
		plan.End = known
	case p.Clean || p.endWasRepaired():
		plan.LostEnd = &LostEnd{From: plan.End}
		plan.End = known
		plan.Roll = true
	}
}

// nextOffset returns the base offset of the segment after segment i, or the log end offset.
func (p *planner) nextOffset(i int) int64 {
	if i+1 < p.plan.Keep {
		return p.Segments[i+1].Base
	}
	return p.plan.End
}

// decideHoles sets Marked.
func (p *planner) decideHoles() {
	markers := logfiles.Markers{
		Offsets: slices.Concat(p.HoleMarkers, p.plan.HoleMarkers), Discarded: p.Discarded, Undecided: p.Undecided,
		CanRefetch: p.Kind == Replica, Compacted: p.Compacted, StartOffset: p.plan.Start, Known: &p.Known,
	}
	for i := range p.kept() {
		s := &p.Segments[i]
		next := p.nextOffset(i)
		if len(markers.In(s.Base, next)) == 0 {
			continue
		}
		gaps := s.Gaps
		if s.Next < next {
			gaps = append(slices.Clip(gaps), segment.Gap(s.File, s.GoodBytes, s.Next, next))
		}
		p.plan.Marked = append(p.plan.Marked, MarkedSegment{i, markers.Holes(s.Base, next, p.sizeOf(i), gaps)})
	}
}

// holesOf returns the holes of segment i.
func (p *planner) holesOf(i int) []segment.Corruption {
	if j := slices.IndexFunc(p.plan.Marked, func(m MarkedSegment) bool { return m.Index == i }); j >= 0 {
		return p.plan.Marked[j].Holes
	}
	return nil
}

// badRanges returns the corruption and the holes that segment i has after the plan.
func (p *planner) badRanges(i int) []segment.Corruption {
	corrupt := p.Segments[i].Corruption
	if tail, kept := p.keptTail(i); kept {
		corrupt = append(slices.Clip(corrupt), tail)
	}
	return segment.WithHoles(corrupt, p.holesOf(i))
}
