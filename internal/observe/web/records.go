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

func (v *view) addressAt(partition int32, offset int64, show string) string {
	if v.inFile() {
		return ""
	}
	return v.address("partition", itoa(int64(partition)), "offset", itoa(offset), "show", show) + "#records"
}

// records writes the records that the address selects.
func (v *view) records(ctx context.Context) {
	var rows []row
	v.loadSchemas(ctx)
	v.Put(`<section class="card records" id="records">`)
	if v.show == showTail {
		v.Put(`<div class="head"><h2>Newest records</h2><span class="soft" role="status" data-tail="tail%v">`+
			`Reload the page for newer ones.</span><button hidden>Pause</button></div>`, v.address())
	} else {
		v.Put("<h2>Records</h2>")
	}
	for _, p := range v.parts {
		more, err := v.selectRows(ctx, p)
		if err != nil {
			v.Put(`<p class="error">%v: %v</p>`, p.name(), err)
		}
		if rows = merge(rows, more); v.show == showTail {
			rows = rows[max(len(rows)-pageRecords, 0):]
		} else {
			rows = rows[:min(len(rows), pageRecords+1)]
		}
		if ctx.Err() != nil {
			break
		}
	}
	shown := rows[:min(len(rows), pageRecords)]
	v.audit("topic", v.topic, "records", len(shown), "offsets", offsetRanges(shown))
	v.table("Records", "Time", ">Partition", ">Offset", "Key", "Value")
	v.writeRows(shown)
	v.endTable()
	if len(rows) == 0 && v.show != showTail {
		v.note("There is no record here.")
	} else if len(rows) > pageRecords {
		v.laterLink(rows[0], rows[pageRecords])
	}
	v.Put("</section>\n")
}

// laterLink continues a topic by time and a partition by offset.
func (v *view) laterLink(first, next row) {
	if len(v.parts) > 1 && next.timestamp > first.timestamp {
		v.Put("<p>%v</p>", link(v.address("at", itoa(next.timestamp))+"#records", "Later records"))
		return
	}
	v.Put("<p>%v</p>", link(v.addressAt(next.partition, next.offset, showRecords),
		fmt.Sprint("Later records of partition ", next.partition)))
}

// selectRows reads the records of one partition. A span runs from the look-up of its start to the look-up of its end.
func (v *view) selectRows(ctx context.Context, p *part) (rows []row, err error) {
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
func (v *view) offsetAt(ctx context.Context, p *part, ms int64) (int64, error) {
	found, ok, err := p.Log.OffsetForTime(ms, p.HighWatermark, nil)
	if !ok {
		return p.HighWatermark, err
	}
	if !v.strays(found.Timestamp, ms) {
		return found.Offset, nil
	}
	scan := timeline.Scan{To: p.HighWatermark}
	scan.SkipKV, scan.Memory = true, v.memory
	if scan.From, err = p.log.Near(ms, v.now.UnixMilli()); err != nil {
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
		last[r.partition] = r.offset
	}
	for _, r := range rows {
		if offset, ok := last[r.partition]; ok {
			ranges = append(ranges, fmt.Sprintf("%d:%d-%d", r.partition, r.offset, offset))
			delete(last, r.partition)
		}
	}
	return ranges
}
