package web

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"tidemark/internal/human"
	"tidemark/internal/observe/timeline"
)

// listBytes limits the work for one page of a list.
const listBytes = stepBytes

// listLimits bounds a listing. A step that has started is not canceled, so that every request makes progress.
type listLimits struct {
	rows    int
	bytes   int64
	allowed context.Context // no further step starts once it is done
}

// listing collects one page of records from all partitions, each in log order. It reads in bounded steps (see
// askRecords).
type listing struct {
	*view
	locator *replicaLocator
	span    *timeline.TimeRange // nil if there is no time filter

	clusterRead          // combined result of the steps so far
	after       bookmark // where the next page starts
	lost        int64    // number of unreadable parts that the bookmark has skipped
	// held has the offsets at which open transactions have stopped a search. The bookmark omits those partitions.
	held map[int32]int64
}

// span returns the time filter of the list, or nil if there is none or the list starts at an offset or a timestamp.
func (v *view) span() *timeline.TimeRange {
	if v.at != unset || v.offset != unset || v.from == unset && v.to == unset {
		return nil
	}
	span := &timeline.TimeRange{Earliest: max(v.from, 0), Latest: math.MaxInt64}
	if v.to != unset {
		span.Latest = v.to - 1
	}
	return span
}

// listRecords continues the list at the bookmark in the URL. It runs steps until the page is full, a limit is reached,
// or no readable partition is left. It runs the first step even if the time is already up.
func (v *view) listRecords(ctx context.Context, locator *replicaLocator, span *timeline.TimeRange,
	limits listLimits) *listing {
	l := &listing{view: v, locator: locator, span: span, clusterRead: newClusterRead(), held: map[int32]int64{},
		after: bookmark{begun: v.next.begun, offsets: map[int32]int64{}}}
	for id, offset := range v.next.offsets {
		if _, selected := slices.BinarySearch(locator.ids, id); selected {
			l.after.offsets[id] = offset
		}
	}
	for due := l.nextStartOffsets(); len(due) > 0; due = l.nextStartOffsets() {
		l.step(ctx, due, limits.rows-len(l.Rows))
		if limits.allowed.Err() != nil || len(l.Rows) >= limits.rows || l.clusterRead.Bytes >= limits.bytes ||
			v.show == showRecord {
			break
		}
	}
	return l
}

// waiting returns the partitions that have not been started.
func (l *listing) waiting() []int32 {
	at, _ := slices.BinarySearch(l.locator.ids, l.after.begun)
	return l.locator.ids[at:]
}

// nextStartOffsets starts more partitions and returns the start offsets for the next step. A partition that has failed
// is not retried within the same request.
func (l *listing) nextStartOffsets() map[int32]int64 {
	for _, id := range atMost(l.waiting(), maxOpenPartitions-len(l.after.offsets)) {
		l.after.begun = id + 1
		l.after.offsets[id] = max(l.offset, 0)
		startsAtTimestamp := l.span == nil && l.offset == unset && l.at != unset
		if startsAtTimestamp {
			l.after.offsets[id] = unset
		}
	}
	due := maps.Clone(l.after.offsets)
	maps.DeleteFunc(due, func(id int32, _ int64) bool { return l.unread[id] != "" || l.Cursors[id].Problem != "" })
	return due
}

// step reads up to the given number of rows, and moves the bookmark past them.
func (l *listing) step(ctx context.Context, starts map[int32]int64, rows int) {
	result := l.locator.gather(ctx, recordsRequest{Visitor: l.visitor, Topic: l.topic, Show: l.show, Starts: starts,
		At: l.at, Span: l.span, Terms: l.terms, Rows: rows, Bytes: stepBytes / int64(len(starts))})
	l.Rows = merge(l.Rows, result.Rows)
	l.addTotals(result.recordsResponse)
	for id, cursor := range result.Cursors {
		// The script continues a search automatically, so it would repeat a failing read forever. Such a partition is
		// therefore treated as unreadable.
		failedWithoutProgress := cursor.Problem != "" && cursor.Next <= starts[id] && len(result.Rows) < rows
		if l.show == showSearch && failedWithoutProgress {
			result.unread[id] = fmt.Sprintf("the log cannot be read (%s)", cursor.Problem)
			delete(result.Cursors, id)
		}
	}
	maps.Copy(l.Cursors, result.Cursors)
	maps.Copy(l.behind, result.behind)
	for id, cursor := range result.Cursors {
		l.after.offsets[id] = cursor.Next
		if cursor.Held {
			l.held[id] = cursor.Next
		}
		if cursor.finished() || cursor.Held {
			delete(l.after.offsets, id)
		}
		if cursor.Problem != "" {
			l.lost++
		}
	}
	// The next page retries unreadable partitions, unless they have no offset yet or would fill up the bookmark.
	for _, id := range slices.Sorted(maps.Keys(result.unread)) {
		l.unread[id] = result.unread[id]
		if starts[id] == unset || len(l.unread) > maxOpenPartitions/2 {
			delete(l.after.offsets, id)
			l.lost++
		}
	}
}

// splitUnread divides the unreadable partitions into those that the bookmark keeps and those that it has dropped.
func (l *listing) splitUnread() (kept, dropped map[int32]string) {
	kept, dropped = map[int32]string{}, map[int32]string{}
	for id, reason := range l.unread {
		if _, ok := l.after.offsets[id]; ok {
			kept[id] = reason
		} else {
			dropped[id] = reason
		}
	}
	return kept, dropped
}

// unfinished counts the partitions that still have records to list.
func (l *listing) unfinished() int {
	n := len(l.waiting())
	for id := range l.after.offsets {
		if l.unread[id] == "" {
			n++
		}
	}
	return n
}

// nextPageLink returns the link to the next page, or nil on the last one.
func (l *listing) nextPageLink() *link {
	if len(l.after.offsets)+len(l.waiting()) == 0 || l.show == showRecord {
		return nil
	}
	id := l.locator.ids[0]
	if l.span == nil && len(l.locator.ids) == 1 && l.unfinished() == 1 {
		return &link{Text: fmt.Sprint("Later records of partition ", id),
			Address: l.recordsURL(id, l.after.offsets[id], showRecords)}
	}
	text := "More records"
	if l.unfinished() == 0 {
		text = "Retry the skipped parts"
	} else if len(l.Rows) < pageRecords {
		text = "Continue"
	}
	return &link{Text: text, Address: l.chartURL(l.nextPageParams()...) + "#records"}
}

func (l *listing) nextPageParams() []string {
	changes := []string{"show", showRecords, "next", l.after.String()}
	if gaps := max(l.gaps, 0) + l.lost; gaps > 0 {
		changes = append(changes, "gaps", itoa(gaps))
	}
	switch {
	case l.span != nil:
		changes = append(changes, spanParams(l.span)...)
	case l.offset != unset:
		changes = append(changes, "offset", itoa(l.offset))
	case l.at != unset:
		changes = append(changes, "at", human.TimeArgument(l.at))
	}
	return changes
}

// spanParams returns the parameters for a time range, which may be nil. It uses absolute times, because a relative time
// such as "1h ago" would shift between pages.
func spanParams(span *timeline.TimeRange) []string {
	switch {
	case span == nil:
		return nil
	case span.Latest == math.MaxInt64:
		return []string{"from", human.TimeArgument(span.Earliest)}
	}
	return []string{"from", human.TimeArgument(span.Earliest), "to", human.TimeArgument(span.Latest + 1)}
}

// offsetRemark explains why a list does not start at the requested offset, or returns "".
func (l *listing) offsetRemark() string {
	id := l.locator.ids[0]
	at, read := l.Cursors[id]
	switch {
	case l.offset == unset || len(l.locator.ids) > 1 || !read || at.Problem != "" || l.next.begun > 0:
	case l.offset < at.Start:
		return fmt.Sprintf("Offset %d has been deleted. Partition %d now begins at offset %d.", l.offset, id, at.Start)
	case l.offset >= at.End:
		return fmt.Sprintf("Partition %d has not reached offset %d. Consumers can read offsets below %d.",
			id, l.offset, at.End)
	case len(l.Rows) > 0 && l.Rows[0].Offset != l.offset:
		return fmt.Sprintf("No record has offset %d any more, for example because of compaction. The list starts at the "+
			"next record.", l.offset)
	}
	return ""
}
