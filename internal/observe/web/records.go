package web

import (
	"context"
	"fmt"
	"math"
	"slices"

	"tidemark/internal/human"
	"tidemark/internal/observe/timeline"
	"tidemark/internal/storage/commitlog"
)

// pageRecords is the number of records on a page.
const pageRecords = 25

// recordList holds the records that the address selects.
type recordList struct {
	Tail     string // the address of the live tail, if the rows are the newest and begin with the last
	From, To string // the span that the rows are limited to; either may be empty
	Problems []error
	Rows     []row
	Later    *link
}

func (v *view) recordList(ctx context.Context) *recordList {
	list := new(recordList)
	v.loadSchemas(ctx)
	switch v.show {
	case showTail:
		list.Tail = "tail" + v.address()
		list.Rows, list.Problems = v.rowsOfEach(ctx, pageRecords, func(p Partition) int64 {
			return p.HighWatermark - pageRecords
		})
	case showRecord:
		list.Rows, list.Problems = v.rowsOfEach(ctx, 1, func(Partition) int64 { return v.offset })
	default:
		l := v.listRecords(ctx)
		list.Rows, list.Problems, list.Later = l.rows, l.problems, l.laterLink()
		list.From, list.To = v.formatSpan(l.span)
	}
	v.audit("topic", v.topic, "records", len(list.Rows), "offsets", offsetRanges(list.Rows))
	if v.show == showTail {
		slices.Reverse(list.Rows)
	}
	return list
}

// rowsOfEach reads a number of records from an offset of each partition, and keeps the newest page of them.
func (v *view) rowsOfEach(ctx context.Context, n int, from func(Partition) int64) (rows []row, problems []error) {
	for _, p := range v.loaded {
		more, err := v.readRows(ctx, p.Partition, from(p.Partition), n)
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", p.name(), err))
		}
		rows = merge(rows, more)
		if rows = rows[max(len(rows)-pageRecords, 0):]; ctx.Err() != nil {
			break
		}
	}
	return rows, problems
}

func (v *view) formatSpan(span *timeline.Span) (from, to string) {
	if span != nil && span.Earliest > 0 {
		from = v.format(span.Earliest, toFraction)
	}
	if span != nil && span.Latest != math.MaxInt64 {
		to = v.format(span.Latest+1, toFraction)
	}
	return from, to
}

// strays reports whether a timestamp lies in the future although the time that was asked for does not.
func (v *view) strays(timestamp, asked int64) bool {
	return human.InFuture(timestamp, v.now.UnixMilli()) && !human.InFuture(asked, v.now.UnixMilli())
}

// offsetAt looks up a time. A record in the future would answer every later look-up, so offsetAt searches past it.
func (v *view) offsetAt(ctx context.Context, p *loadedPartition, ms int64) (int64, error) {
	found, ok, err := p.Log.OffsetForTime(ms, p.HighWatermark, nil)
	if !ok {
		return p.HighWatermark, err
	}
	if !v.strays(found.Timestamp, ms) {
		return found.Offset, nil
	}
	scan := timeline.Scan{To: p.HighWatermark}
	scan.SkipKV, scan.Memory = true, v.memory
	if scan.From, err = p.timeline.Near(ms, v.now.UnixMilli()); err != nil {
		return 0, err
	}
	err = timeline.EachRecord(ctx, p.Log, scan, func(r timeline.Record) bool {
		if r.Timestamp < ms || v.strays(r.Timestamp, ms) {
			return true
		}
		found.Offset = r.Offset
		return false
	})
	return found.Offset, err
}

func (v *view) readRows(ctx context.Context, p Partition, from int64, limit int) (rows []row, err error) {
	scan := timeline.Scan{From: max(from, p.Log.StartOffset()), To: p.HighWatermark, Isolation: commitlog.ReadCommitted}
	scan.Memory = v.memory
	err = timeline.EachRecord(ctx, p.Log, scan, func(r timeline.Record) bool {
		rows = append(rows, v.newRow(p.ID, r))
		return len(rows) < limit
	})
	return rows, err
}

// merge interleaves two lists by time, and keeps the order within each.
func merge(a, b []row) (out []row) {
	for len(a) > 0 && len(b) > 0 {
		if b[0].timestamp < a[0].timestamp {
			out, b = append(out, b[0]), b[1:]
		} else {
			out, a = append(out, a[0]), a[1:]
		}
	}
	return slices.Concat(out, a, b)
}

// offsetRanges returns PARTITION:FIRST-LAST for each partition in rows.
func offsetRanges(rows []row) (ranges []string) {
	last := map[int32]int64{}
	for _, r := range rows {
		last[r.Partition] = r.Offset
	}
	for _, r := range rows {
		if offset, ok := last[r.Partition]; ok {
			ranges = append(ranges, fmt.Sprintf("%d:%d-%d", r.Partition, r.Offset, offset))
			delete(last, r.Partition)
		}
	}
	return ranges
}
