package commitlog

import (
	"slices"

	"tidemark/internal/storage/index"
)

// SpanningAborts carries the aborted transactions that span segments from one read to the next. Without it, each read
// inside a long transaction searches the indexes of all segments up to its marker. The zero value is ready to use. It
// serves one log, and is not safe for concurrent use.
type SpanningAborts struct {
	generation uint64
	from, to   int64              // the offsets of the inactive segments that were searched
	txns       []index.AbortedTxn // their entries that begin in an earlier segment
	settled    int64              // the transactions that began below this offset have ended below to
}

// nearSegments is the number of segments that a read searches itself, because most searches end there.
const nearSegments = 2

// search runs a from segment i on, which holds its range.
func (c *SpanningAborts) search(a *abortSearch, v *logView, i int) error {
	far := i + nearSegments
	if c == nil || far >= len(v.segments) || v.restoringBelow > 0 {
		return a.visitAll(v.segments[i:])
	}
	if err := a.visitAll(v.segments[i:far]); err != nil || a.done {
		return err
	}
	c.startAt(v, v.segments[far].BaseOffset())
	if err := c.extend(a, v); err != nil {
		return err
	}
	for _, t := range c.txns {
		if t.FirstOffset < a.to {
			a.found = append(a.found, t)
		}
	}
	a.done = c.settled >= a.to
	return a.visitAll(v.segments[v.floor(c.to):])
}

// startAt drops the segments below a base offset, or all of them if they do not continue from there.
func (c *SpanningAborts) startAt(v *logView, base int64) {
	if c.generation != v.generation || base < c.from || base > c.to {
		*c = SpanningAborts{generation: v.generation, to: base}
	}
	c.from = base
	c.txns = slices.DeleteFunc(c.txns, func(t index.AbortedTxn) bool { return t.LastOffset < base })
}

// extend adds segments until the transactions in the range of a have ended. It stops before the active segment and
// before an unchecked index, whose entries can still change.
func (c *SpanningAborts) extend(a *abortSearch, v *logView) error {
	for i := v.floor(c.to); c.settled < a.to && i < len(v.segments)-1; i++ {
		s := v.segments[i]
		s.LoadMetadata()
		if a.endedBefore(s) {
			return nil
		}
		one := abortSearch{log: a.log, from: s.BaseOffset(), to: s.BaseOffset(), peek: a.peek}
		if err := one.visit(s); err != nil || one.unchecked {
			return err
		}
		c.txns = append(c.txns, one.found...)
		c.to = v.nextOffset(i)
		if one.done {
			c.settled = s.BaseOffset()
		}
	}
	return nil
}
