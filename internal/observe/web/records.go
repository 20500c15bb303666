package web

import (
	"context"
	"fmt"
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
	Problems []error
	Rows     []row
	Later    *link
}

func (v *view) recordList(ctx context.Context) *recordList {
	list := new(recordList)
	var rows []row
	v.loadSchemas(ctx)
	for _, p := range v.loaded {
		more, err := v.selectRows(ctx, p)
		if err != nil {
			list.Problems = append(list.Problems, fmt.Errorf("%s: %w", p.name(), err))
		}
		if rows = merge(rows, more); v.show == showTail {
			rows = rows[max(len(rows)-pageRecords, 0):]
		} else {
			rows = atMost(rows, pageRecords+1)
		}
		if ctx.Err() != nil {
			break
		}
	}
	list.Rows = atMost(rows, pageRecords)
	v.audit("topic", v.topic, "records", len(list.Rows), "offsets", offsetRanges(list.Rows))
	if v.show == showTail {
		list.Tail = "tail" + v.address()
		slices.Reverse(list.Rows)
	} else if len(rows) > pageRecords {
		list.Later = v.laterLink(rows[0], rows[pageRecords])
	}
	return list
}

// laterLink continues a topic by time and a partition by offset.
func (v *view) laterLink(first, next row) *link {
	if len(v.loaded) > 1 && next.timestamp > first.timestamp {
		return &link{Text: "Later records", Address: v.address("at", itoa(next.timestamp)) + "#records"}
	}
	return &link{Text: fmt.Sprint("Later records of partition ", next.Partition),
		Address: v.addressAt(next.Partition, next.Offset, showRecords)}
}

// selectRows reads the records of one partition. A span runs from the look-up of its start to the look-up of its end.
func (v *view) selectRows(ctx context.Context, p *loadedPartition) (rows []row, err error) {
	from, ms := v.offset, v.at
	if ms == unset {
		ms = v.from
	}
	switch {
	case v.show == showTail:
		return v.readRows(ctx, p.Partition, p.HighWatermark-pageRecords, pageRecords)
	case v.show == showRecord:
		return v.readRows(ctx, p.Partition, from, 1)
	case from == unset && ms != unset:
		if from, err = v.offsetAt(ctx, p, ms); err != nil {
			return nil, err
		}
	}
	rows, err = v.readRows(ctx, p.Partition, from, pageRecords+1)
	end := slices.IndexFunc(rows, func(r row) bool { return r.timestamp >= v.to && !v.strays(r.timestamp, v.to) })
	if end >= 0 && v.to != unset && v.offset == unset && v.at == unset {
		rows = rows[:end]
	}
	return rows, err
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
