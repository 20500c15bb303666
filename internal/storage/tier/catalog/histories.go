package catalog

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/objects"
	"tidemark/internal/storage/tier/state"
)

// A bucket can hold several diverged histories of a partition. After an unclean election, leader epochs distinguish
// them. A node that ran on an old copy of its directories has also reused epochs, so the contents of overlapping
// segments are compared too.

// Only a listing of all objects finds every history. A reader that starts from the catalog can miss one that ends more
// than 16 segments before the newest.

// Branch holds the segments of a diverged history that are not part of the log, sorted by end offset.
type Branch []tier.Segment

func (b Branch) tip() tier.Segment { return b[len(b)-1] }

// String describes the branch, and ends with the flag that selects it.
func (b Branch) String() string {
	return fmt.Sprintf("%s with the offsets %d to %d, last uploaded %s in leader epoch %d: --history %v",
		human.TerminalStyle.Count(int64(len(b)), "segment"), b[0].StartOffset, b.tip().EndOffset,
		human.FormatTime(b.tip().EventTimestamp, time.UTC), lastEpoch(b.tip().Epochs), b.tip().ID)
}

// Choice selects among the histories of partitions. Each element is [Latest], [Longest] or the id of a segment. An id
// takes precedence in its partition.
type Choice []string

// The elements of a [Choice] that apply to all partitions.
const (
	Latest  = "latest"  // the history of the last leader
	Longest = "longest" // the history with the highest end offset
)

// Check rejects a choice that is malformed or contradicts itself.
func (c Choice) Check() error {
	if slices.Contains(c, Latest) && slices.Contains(c, Longest) {
		return fmt.Errorf("give either %s or %s", Latest, Longest)
	}
	for _, name := range c {
		if _, err := kafka.ParseUUID(name); err != nil && name != Latest && name != Longest {
			return fmt.Errorf("%q is not %s, %s or the id of a segment; tidemark log ls prints the ids", name, Latest, Longest)
		}
	}
	return nil
}

// CheckFound rejects a choice with an id that none of the partitions has.
func (c Choice) CheckFound(all []*Partition) error {
	for _, name := range c {
		has := func(p *Partition) bool { return slices.ContainsFunc(p.Segments, Choice{name}.selects) }
		if name != Latest && name != Longest && !slices.ContainsFunc(all, has) {
			return fmt.Errorf("--history %s: no selected partition has this segment; tidemark log ls prints the ids", name)
		}
	}
	return nil
}

func (c Choice) selects(s tier.Segment) bool { return len(c) > 0 && slices.Contains(c, s.ID.String()) }

// tipOf returns the last segment of the chosen history, or nil if p already follows that history.
func (c Choice) tipOf(p *Partition) *tier.Segment {
	for _, b := range append(slices.Clip(p.Others), p.BelowStart()) {
		if slices.ContainsFunc(b, c.selects) {
			return new(b.tip())
		}
	}
	if slices.Contains(c, Longest) && !slices.ContainsFunc(p.Segments, c.selects) && len(p.Others) > 0 &&
		p.Others[0].tip().EndOffset >= p.EndOffset {
		return new(p.Others[0].tip())
	}
	return nil
}

// BelowStart returns the segments that end below the log start offset.
func (p *Partition) BelowStart() (below Branch) {
	for _, s := range p.Segments {
		if s.EndOffset < p.StartOffset {
			below = append(below, s)
		}
	}
	slices.SortStableFunc(below, byEnds)
	return below
}

func byEnds(a, b tier.Segment) int { return cmp.Compare(a.EndOffset, b.EndOffset) }

// Own returns the partition's segments, excluding those that belong only to other histories.
func (p *Partition) Own() []tier.Segment {
	others := idsOf(slices.Concat(p.Others...))
	return slices.DeleteFunc(slices.Clone(p.Segments), func(s tier.Segment) bool {
		piece, _ := pieceAt(p.lineage, s.StartOffset)
		return piece.Segment.ID != s.ID && (p.Ambiguous || others[s.ID])
	})
}

// separator separates the histories of a partition.
type separator struct {
	*Partition
	store *objects.Store
	// quick compares only the segments that end in the same leader epoch.
	quick  bool
	listed map[kafka.UUID]bool // segments in the newest catalog
}

// separate selects one history as the log and finds the others. The epochs are those of the last leader.
//
// Normally the log is the history that matches these epochs. If a segment matches them too but has other records,
// epochs were reused, and the log is the history that was written last. The caller's choice overrides both.
func (x separator) separate(ctx context.Context, epochs []checkpoint.EpochEntry, choice Choice) (err error) {
	if x.Catalog != nil {
		x.listed = idsOf(x.Catalog.Segments)
	}
	x.Ambiguous = false
	for i := 0; i < len(x.Segments) && !x.Ambiguous && err == nil; i++ {
		x.Ambiguous, err = x.contradicts(ctx, x.lineage, x.Segments[i], sharedEnd(x.Segments[i], epochs))
	}
	switch {
	case err != nil:
	case x.Ambiguous:
		err = x.follow(ctx, x.lastWritten())
	default:
		err = x.findOthers(ctx, func(s tier.Segment) (bool, error) { return sharedEnd(s, epochs) > s.EndOffset, nil })
	}
	x.Chosen = slices.Contains(choice, Latest) || slices.Contains(choice, Longest) ||
		slices.ContainsFunc(x.Segments, choice.selects)
	if tip := choice.tipOf(x.Partition); err == nil && tip != nil {
		return x.follow(ctx, *tip)
	}
	return err
}

// sharedEnd returns the offset up to which s belongs to a log, according to the leader epochs.
func sharedEnd(s tier.Segment, epochs []checkpoint.EpochEntry) int64 {
	return state.SharedEnd(&s, epochs, math.MaxInt64)
}

// contradicts reports whether s and the log's pieces are known to have different records at offset next-1. It decides
// by the metadata where it can, and otherwise downloads and compares the end of the overlap.
func (x separator) contradicts(ctx context.Context, pieces []state.Piece, s tier.Segment, next int64) (bool, error) {
	piece, found := pieceAt(pieces, next-1)
	other := piece.Segment
	switch {
	case !found || next <= s.StartOffset || other.ID == s.ID:
		return false, nil
	case s.StartOffset == other.StartOffset && s.EndOffset == next-1 && other.EndOffset == next-1 &&
		s.SizeBytes != other.SizeBytes:
		return true, nil
	case x.listed[s.ID] && x.listed[other.ID] && s.BrokerID != other.BrokerID: // replicas roll at different offsets
		return false, nil
	case x.quick && lastEpoch(s.Epochs) != lastEpoch(other.Epochs):
		return false, nil
	}
	same, err := equalBatches(ctx, x.store, s, other, max(s.StartOffset, other.StartOffset), next, sampleBytes)
	if err != nil && !RequestFailed(ctx, err) { // the data is unreadable, so compare the manifests
		return s.EndOffset == other.EndOffset && s.MaxTimestamp != other.MaxTimestamp, nil
	}
	return !same, err
}

// lastWritten returns the last segment of the history that has written to the bucket last.
func (x separator) lastWritten() tier.Segment {
	byTime := func(a, b tier.Segment) int {
		return cmp.Or(cmp.Compare(a.EventTimestamp, b.EventTimestamp), byEnds(a, b))
	}
	last := slices.MaxFunc(x.Segments, byTime)
	if x.Catalog == nil || x.Catalog.WrittenMs < last.EventTimestamp {
		return last
	}
	return slices.MaxFunc(x.Segments, func(a, b tier.Segment) int {
		return cmp.Or(prefer(x.listed[a.ID], x.listed[b.ID]), byTime(a, b))
	})
}

// prefer orders false before true.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// follow selects the history that ends with the tip segment, and the newest catalog that lists that segment.
func (x separator) follow(ctx context.Context, tip tier.Segment) error {
	h, err := x.trace(ctx, tip)
	if err != nil {
		return err
	}
	catalogs, err := List(ctx, x.store, x.ID)
	if err != nil {
		return err
	}
	for _, c := range catalogs {
		if idsOf(c.Segments)[tip.ID] {
			x.Catalog = &c.Catalog
		}
	}
	x.StartOffset = 0
	if x.Catalog != nil && x.Catalog.StartOffset <= tip.EndOffset {
		x.StartOffset = x.Catalog.StartOffset
	}
	x.setLog(h.pieces, h.epochs)
	return x.findOthers(ctx, func(s tier.Segment) (bool, error) { return x.contains(ctx, h, s) })
}

// tracedHistory holds the pieces and the leader epochs of one history; see trace.
type tracedHistory struct {
	pieces []state.Piece
	epochs []checkpoint.EpochEntry
}

// contains reports whether all records of s are in the history h.
func (x separator) contains(ctx context.Context, h tracedHistory, s tier.Segment) (bool, error) {
	if _, covered := pieceAt(h.pieces, s.EndOffset); !covered || sharedEnd(s, h.epochs) <= s.EndOffset {
		return false, nil
	}
	differs, err := x.contradicts(ctx, h.pieces, s, s.EndOffset+1)
	return !differs, err
}

// findOthers groups the segments whose records are not all in the log into branches, the longest first.
func (x separator) findOthers(ctx context.Context, inLog func(tier.Segment) (bool, error)) error {
	_, remaining, err := split(x.Segments, func(s tier.Segment) (bool, error) {
		if s.EndOffset < x.StartOffset {
			return true, nil
		}
		return inLog(s)
	})
	slices.SortStableFunc(remaining, byEnds)
	for x.Others = nil; err == nil && len(remaining) > 0; {
		var h tracedHistory
		var b Branch
		tip := remaining.tip()
		if isContiguous(remaining) {
			x.Others = append(x.Others, remaining)
			remaining = nil
		} else if h, err = x.trace(ctx, tip); err == nil {
			inBranch := func(s tier.Segment) (bool, error) { return x.contains(ctx, h, s) }
			b, remaining, err = split(remaining[:len(remaining)-1], inBranch)
			x.Others = append(x.Others, append(b, tip))
		}
	}
	return err
}

// isContiguous reports whether each segment begins where the previous one ends, in the same leader epoch. They are then
// one branch, which saves a request.
func isContiguous(b Branch) bool {
	for i := 1; i < len(b); i++ {
		if b[i].StartOffset != b[i-1].EndOffset+1 || b[i].Epochs[0].Epoch != lastEpoch(b[i-1].Epochs) {
			return false
		}
	}
	return true
}

// split divides segments into those that pass a test and the others, and keeps their order.
func split(all []tier.Segment, test func(tier.Segment) (bool, error)) (yes, no Branch, err error) {
	for _, s := range all {
		switch passed, err := test(s); {
		case err != nil:
			return nil, nil, err
		case passed:
			yes = append(yes, s)
		default:
			no = append(no, s)
		}
	}
	return yes, no, nil
}

// trace follows a history backward from its last segment. In each step, the candidates are the segments that match the
// leader epochs of the tip and hold the offset just before the pieces found so far. If there is none, it continues
// before the gap.
func (x separator) trace(ctx context.Context, tip tier.Segment) (tracedHistory, error) {
	epochs, err := epochsOf(ctx, x.store, tip)
	if RequestFailed(ctx, err) {
		return tracedHistory{}, err
	} else if err != nil {
		epochs = tip.Epochs
	}
	var earlier, candidates []state.Piece
	for _, s := range x.Segments {
		if next := sharedEnd(s, epochs); next > s.StartOffset {
			earlier = append(earlier, state.Piece{Segment: s, Next: next})
		}
	}
	slices.SortStableFunc(earlier, func(a, b state.Piece) int { return cmp.Compare(b.Next, a.Next) })
	pieces := []state.Piece{{Segment: tip, Next: tip.EndOffset + 1}}
	for next := tip.StartOffset; ; {
		for ; len(earlier) > 0 && earlier[0].Next >= next; earlier = earlier[1:] {
			candidates = append(candidates, earlier[0])
		}
		candidates = slices.DeleteFunc(candidates, func(p state.Piece) bool { return p.Segment.StartOffset >= next })
		switch {
		case len(candidates) > 0:
			s := x.predecessor(pieces[len(pieces)-1].Segment, candidates)
			pieces = append(pieces, state.Piece{Segment: s, Next: next})
			next = s.StartOffset
		case len(earlier) > 0: // a gap
			next = earlier[0].Next
		default:
			slices.Reverse(pieces)
			return tracedHistory{pieces, epochs}, nil
		}
	}
}

// predecessor picks the candidate that most likely precedes s. A catalog lists the uploads of one cluster, and a leader
// uploads its segments in order.
func (x separator) predecessor(s tier.Segment, candidates []state.Piece) tier.Segment {
	catalogTells := x.listed[s.ID] || x.Catalog != nil && s.EventTimestamp < x.Catalog.WrittenMs
	sameWriter := func(p state.Piece) bool { return catalogTells && x.listed[p.Segment.ID] == x.listed[s.ID] }
	uploadedBefore := func(p state.Piece) bool { return p.Segment.EventTimestamp <= s.EventTimestamp }
	return slices.MaxFunc(candidates, func(a, b state.Piece) int {
		return cmp.Or(prefer(uploadedBefore(a), uploadedBefore(b)), prefer(sameWriter(a), sameWriter(b)),
			cmp.Compare(a.Segment.EventTimestamp, b.Segment.EventTimestamp))
	}).Segment
}
