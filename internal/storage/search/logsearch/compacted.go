package logsearch

import (
	"context"
	"errors"
	"iter"
	"math"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// Source is a log as [Compaction.Passed] reads it: an open log, or files or a cluster that package scan reads.
type Source interface {
	// Batches yields the headers of the batches that overlap the offsets [from, to). An error ends the iteration. A nil
	// header without an error stands for corruption that the source has skipped.
	Batches(from, to int64) iter.Seq2[*record.Header, error]
	// First returns the offset of the first data record that matches f, or f.To if there is none.
	First(f filter.Filter) (int64, error)
}

// Compaction is what is known about the compaction of a log without reading it.
type Compaction struct {
	// CleanedTo is the first offset that the cleaner has not seen, or -1 if that is unknown.
	CleanedTo int64
	// Compacts means that the log is compacted, by its cleanup policy or other evidence. It is valid only if Known is set.
	Compacts, Known bool
}

// ReplicaCompaction returns the compaction of a replica with an entry in the cleaner's checkpoint, or 0 for none. A
// replica that has never been cleaned may have copied a compacted log, unless the topic's policy rules that out.
func ReplicaCompaction(checkpointed int64, compacts, policyKnown bool) Compaction {
	c := Compaction{CleanedTo: checkpointed, Compacts: compacts, Known: compacts || policyKnown}
	if checkpointed == 0 && (c.Compacts || !c.Known) {
		c.CleanedTo = -1
	}
	return c
}

// Possible reports whether the log may have been compacted.
func (c Compaction) Possible() bool { return c.CleanedTo != 0 }

// gapSearchOffsets limits the search for a gap past the end of a range, if the log may not be compacted at all. No
// index counts records, so a search without a limit would read the rest of any ordinary log.
const gapSearchOffsets = 10_000

// Passed returns the offset up to which a log may be compacted, if compaction has passed the end of a range. Records
// after the range may then have replaced records in it. Otherwise it returns 0. The range consists of the offsets and
// times of r, and the log ends at the offset end. A range that reaches the end of the log is complete, because it has
// every key whose current record is in the range.
//
// The cleaner's position decides. Where that is unknown, a gap in the offsets counts as evidence.
func (c Compaction) Passed(log Source, r filter.Filter, end int64) (cleanedTo int64, err error) {
	if c.CleanedTo >= 0 {
		end = min(end, c.CleanedTo)
	}
	r.To = min(r.To, end)
	if r.From >= r.To {
		return 0, nil
	}
	first := r.From
	if r.Earliest > math.MinInt64 {
		if first, err = firstAt(log, r.Earliest, r.From, r.To); err != nil || first >= end {
			return 0, err
		}
	}
	if c.CleanedTo < 0 && c.Known && !c.Compacts {
		// The policy may have changed. The search has seen no gap from its first record on, so only one before it is left.
		if first == r.From {
			return 0, nil
		}
		if found, err := hasGapInRange(log, r, first, first+1); err != nil || !found {
			return 0, err
		}
	}
	after := r.To // becomes the offset of the first record after the range
	if r.Latest < math.MaxInt64 {
		after, err = firstAt(log, r.Latest+1, first, r.To)
	}
	if err != nil || after >= end {
		return 0, err
	}
	if c.CleanedTo >= 0 {
		return end, nil
	}
	to := end
	if !c.Known {
		to = min(to, after+gapSearchOffsets)
	}
	if found, err := hasGapInRange(log, r, first, to); err != nil || !found {
		return 0, err
	}
	return end, nil
}

// firstAt returns the offset of the first data record in [from, to) with a timestamp at or after ms, or else to.
func firstAt(log Source, ms, from, to int64) (int64, error) {
	f := filter.Offsets(from, to)
	f.Earliest = ms
	return log.First(f)
}

// hasGapInRange is like hasGap, from the data batch before the first record of a range on. That covers the case that
// the first records of the range are gone.
func hasGapInRange(log Source, r filter.Filter, first, to int64) (bool, error) {
	from, err := lastOffsetBefore(log, r, first)
	if err != nil {
		return false, err
	}
	return hasGap(log, from, to)
}

// lastOffsetBefore returns the last offset of a data batch in [r.From, to), or else r.From.
func lastOffsetBefore(log Source, r filter.Filter, to int64) (int64, error) {
	for size := int64(1); r.From < to; size *= 16 {
		start, last := max(r.From, to-size), int64(-1)
		for h, err := range log.Batches(start, to) {
			if err != nil {
				return 0, err
			}
			if h != nil && !h.IsControl() && h.Count != 0 {
				last = min(h.LastOffset, to-1)
			}
		}
		if last >= 0 {
			return last, nil
		}
		to = start
	}
	return r.From, nil
}

// hasGap reports whether one of the offsets [from, to) has no record.
func hasGap(log Source, from, to int64) (bool, error) {
	next := from
	for h, err := range log.Batches(from, to) {
		switch {
		case err != nil:
			return false, err
		case h == nil:
			next = to // the skipped offsets are no gap
		case h.Count >= 0 && (h.BaseOffset > next || h.Count <= h.LastOffsetDelta()):
			return true, nil
		default:
			next = h.NextOffset()
		}
	}
	return false, nil
}

// LargestTimestamp returns the largest timestamp of the records below an offset, or -1. It calls read, which must pass
// the timestamp of each data record that matches a filter to visit.
//
// After [Compaction.Passed], a range is complete if it includes the largest timestamp below the returned offset.
func LargestTimestamp(end int64, read func(f filter.Filter, visit func(ms int64)) error) (int64, error) {
	// The last records usually have the largest timestamp, which lets the indexes skip the others.
	const lastOffsets = 64
	largest := record.NoTimestamp
	visit := func(ms int64) { largest = max(largest, ms) }
	if err := read(filter.Offsets(end-lastOffsets, end), visit); err != nil {
		return largest, err
	}
	others := filter.Offsets(0, end-lastOffsets)
	others.Earliest = largest + 1
	err := read(others, visit)
	return largest, err
}

// EarliestCompleteEnd applies [Compaction.Passed] to an open log. If compaction has passed the range, it returns the
// earliest time at which a range can end and still have a record for each of its keys. Otherwise it returns 0.
//
// Corruption is an error, unless nothing suggests that the log is compacted at all.
func (c Compaction) EarliestCompleteEnd(ctx context.Context, log *commitlog.Reader, r filter.Filter, end int64,
) (ms int64, _ error) {
	source := openLog{ctx: ctx, log: log, skipsCorruption: c.CleanedTo < 0 && !c.Known}
	cleanedTo, err := c.Passed(source, r, end)
	if err != nil || cleanedTo == 0 {
		return 0, err
	}
	largest, err := LargestTimestamp(cleanedTo, func(f filter.Filter, visit func(int64)) error {
		return source.search(f, func(_ *commitlog.Batch, r *record.Record) bool {
			visit(r.Timestamp)
			return true
		})
	})
	return largest + 1, err
}

// openLog is the [Source] of an open log.
type openLog struct {
	ctx             context.Context
	log             *commitlog.Reader
	skipsCorruption bool
}

func (l openLog) skips(err error) bool {
	return l.skipsCorruption && errors.Is(err, commitlog.ErrCorruptMessage)
}

func (l openLog) Batches(from, to int64) iter.Seq2[*record.Header, error] {
	return func(yield func(*record.Header, error) bool) {
		span := commitlog.Span{From: from, To: to, SkipDeleted: true}
		for b, err := range l.log.Batches(l.ctx, span) {
			if l.skips(err) {
				next := max(l.log.AfterCorruption(span.From), span.From+1)
				if yield(nil, nil) {
					l.Batches(next, to)(yield)
				}
				return
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(&b.Header, nil) {
				return
			}
			span.From = b.NextOffset()
		}
	}
}

func (l openLog) First(f filter.Filter) (int64, error) {
	first := f.To
	err := l.search(f, func(_ *commitlog.Batch, r *record.Record) bool {
		first = r.Offset
		return false
	})
	return first, err
}

// search visits the data records that match a filter.
func (l openLog) search(f filter.Filter, visit Visitor) error {
	s := Search{Filter: f}
	s.SkipMarkers = true
	for {
		from := s.From
		if err := s.Run(l.ctx, l.log, visit); !l.skips(err) || s.From == from {
			return err
		}
	}
}
