package recovery

import (
	"fmt"
	"slices"

	"tidemark/internal/human"
	"tidemark/internal/storage/format/layout"
)

// Describe returns the steps of a plan that an operator needs to know, one sentence each. It returns none for an
// intact log that was closed cleanly, and leaves out derived files.
func Describe(s *Survey, p *Plan) []string {
	switch p.Repeat {
	case WithoutManifest:
		return nil
	case AfterSwap:
		return []string{"complete an interrupted replacement of segments with " + human.ListFirst(p.Leftovers.Swaps, 3)}
	}
	d := description{planner: planner{Survey: s, plan: p}}
	d.describeSegments()
	if p.Repeat == WithoutStart {
		d.add("ignore the log start offset %d, which lies beyond the log, and take it from the leader", s.StartOffset)
		return d.steps
	}
	d.describeEnd()
	return d.steps
}

type description struct {
	planner
	steps           []string
	keepsBadOffsets bool
}

func (d *description) add(format string, args ...any) {
	d.steps = append(d.steps, fmt.Sprintf(format, args...))
}

func (d *description) describeSegments() {
	for i := range d.kept() {
		s := &d.Segments[i]
		name := layout.FileName(s.Base, layout.Log)
		if s.Missing {
			d.add("create %s as an empty file, because it is missing", name)
		}
		for _, c := range d.badRanges(i) {
			if d.plan.Truncation != nil && c.From >= *d.plan.Truncation {
				break
			}
			hasRecords := max(c.From, d.plan.Start) < c.To
			d.keepsBadOffsets = d.keepsBadOffsets || hasRecords
			switch {
			case c.IsHole():
				d.add("mark %s as missing; %s", offsets(c.From, c.To), d.remedy())
			case !hasRecords:
				d.add("keep %s of corrupt data without records in %s", human.FormatBytes(c.End-c.Pos), name)
			default:
				d.add("keep %s in %s as corrupt; %s", offsets(c.From, min(c.To, d.nextOffset(i))), name, d.remedy())
			}
		}
		j := slices.IndexFunc(d.plan.Tails, func(t TailPlan) bool { return t.Index == i && t.Action == Cut })
		if j >= 0 {
			d.add("move the last %s of %s, which hold no valid batch, to a cut-* file", human.FormatBytes(s.Tail.Bytes), name)
		}
	}
	for _, s := range d.Segments[d.plan.Keep:] {
		d.add("set %s aside, because it lies outside the log", layout.FileName(s.Base, layout.Log))
	}
}

func (d *description) remedy() string {
	switch {
	case d.Kind == Replica:
		return "another replica has to supply them"
	case d.Tiered:
		return "consumers stop at those that remote storage does not have"
	}
	return "consumers stop there"
}

func (d *description) describeEnd() {
	p := d.plan
	end := p.FinalEnd()
	if d.keepsBadOffsets {
		d.add("stop read_committed consumers at the start of any transaction that is open at those offsets")
	}
	if p.Truncation != nil {
		d.add("move %s to cut-* files, because the write at offset %d may be incomplete", offsets(end, p.End), end)
	} else if p.LostEnd != nil && !p.LostEnd.IsHole {
		d.add("skip %s, which are missing at the end of the log", offsets(p.LostEnd.From, p.End))
	}
	if len(d.steps) > 0 {
		d.add("continue the log at offset %d", end)
	}
}

// offsets describes the range [from, to).
func offsets(from, to int64) string {
	if to-from == 1 {
		return fmt.Sprint("offset ", from)
	}
	return fmt.Sprintf("offsets %d to %d", from, to-1)
}

// FilesToWrite returns the names of the segment files that a startup with this survey opens for writing.
func (s *Survey) FilesToWrite() (names []string) {
	for i := range s.Segments {
		if found := &s.Segments[i]; !found.Missing && (found.Verified || i == len(s.Segments)-1) {
			for _, kind := range []string{layout.Log, layout.OffsetIndex, layout.TimeIndex} {
				names = append(names, layout.FileName(found.Base, kind))
			}
		}
	}
	return names
}
