package web

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"tidemark/internal/observe/timeline"
)

// pageRecords is the number of records on a page.
const pageRecords = 25

const earlierGaps = "Earlier pages skipped parts that could not be read."

// recordList holds the records that the URL selects.
type recordList struct {
	Tail     string // URL of the live tail; if set, Rows holds the latest records, newest first
	From, To string // the time range that the rows are limited to; either may be empty
	Seek     string // the time that was looked up, if the rows begin where a consumer would
	Older    *link  // lists the records from that time on, if the lookup also leads to older ones
	Newest   bool   // Rows comes from newestList
	Zone     string
	Search   *searchState
	Remark   string
	Problems []string
	Rows     []row
	Later    *link
}

// recordList reads records from the brokers that have the selected partitions. bar is the time range of the selected
// chart bar, or nil.
func (v *view) recordList(ctx context.Context, locator *replicaLocator, bar *timeline.TimeRange) *recordList {
	if v.show == "" {
		return v.newestList(ctx, locator)
	}
	if v.show == showTail {
		event := (&tail{view: v}).advance(ctx, locator)
		return &recordList{Tail: "tail" + v.chartURL(), Rows: event.Rows, Problems: event.Problems, Zone: v.zoneName()}
	}
	allowed, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	l := v.listRecords(ctx, locator, cmp.Or(bar, v.span()), listLimits{pageRecords, listBytes, allowed})
	list := &recordList{Rows: v.present(l.Rows), Problems: l.clusterRead.problems(), Later: l.nextPageLink(),
		Remark: cmp.Or(l.offsetRemark(), v.deletedStartRemark(l.Usage)), Zone: v.zoneName()}
	list.From, list.To = v.formatSpan(l.span)
	if v.at != unset && v.offset == unset && l.span == nil {
		list.Seek = v.formatUnambiguous(v.at, toFraction)
	}
	if text := v.compactedRemark(l.Usage); text != "" {
		list.Problems = append(list.Problems, text)
	}
	if v.gaps > 0 {
		list.Problems = append(list.Problems, earlierGaps)
	}
	return list
}

// present fills in the fields of rows that depend on the URL.
func (v *view) present(rows []row) []row {
	for i := range rows {
		r := &rows[i]
		r.Address, r.Time = v.recordsURL(r.Partition, r.Offset, showRecord), v.formatUnambiguous(r.Timestamp, toMilli)
	}
	return rows
}

func (v *view) formatSpan(span *timeline.TimeRange) (from, to string) {
	if span != nil && span.Earliest > 0 {
		from = v.formatUnambiguous(span.Earliest, toFraction)
	}
	if span != nil && span.Latest != math.MaxInt64 {
		to = v.formatUnambiguous(span.Latest+1, toFraction)
	}
	return from, to
}

// merge interleaves two lists by time, and keeps the order within each.
func merge(a, b []row) (out []row) {
	for len(a) > 0 && len(b) > 0 {
		if b[0].Timestamp < a[0].Timestamp {
			out, b = append(out, b[0]), b[1:]
		} else {
			out, a = append(out, a[0]), a[1:]
		}
	}
	return slices.Concat(out, a, b)
}

// auditRows describes rows for the audit log, with PARTITION:FIRST-LAST for each of their partitions.
func auditRows(rows []row, show string) []any {
	offsets, ranges := map[int32][]int64{}, []string(nil)
	for _, r := range rows {
		offsets[r.Partition] = append(offsets[r.Partition], r.Offset)
	}
	for _, id := range slices.Sorted(maps.Keys(offsets)) {
		ranges = append(ranges, fmt.Sprintf("%d:%d-%d", id, slices.Min(offsets[id]), slices.Max(offsets[id])))
	}
	attrs := []any{"records", len(rows), "offsets", ranges}
	if show == showSearch {
		attrs = append(attrs, "search", true)
	}
	return attrs
}
