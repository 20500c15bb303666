package web

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/storage/commitlog"
)

// searchBytes limits the work of one request for the records of a span. The reader can then ask for more.
const searchBytes = 32 << 20

// listing collects one page of records from all partitions, each in the order of its log.
type listing struct {
	*view
	span *timeline.Span // nil if the records may have any time

	rows     []row
	problems []error
	after    bookmark // lies after all rows that were read, whether the page has room for them or not
	waiting  bool     // some partition was not begun
	searched int64    // bytes
}

// span returns the times that the list is limited to. It is nil for a list that begins at an offset or a look-up.
func (v *view) span() *timeline.Span {
	if v.show == showBar && v.offset == unset {
		for _, b := range v.bars {
			if b.From <= v.at && v.at < b.To {
				return &timeline.Span{Earliest: max(b.From, 0), Latest: b.To - 1}
			}
		}
	}
	if v.at != unset || v.offset != unset || v.from == unset && v.to == unset {
		return nil
	}
	span := &timeline.Span{Earliest: max(v.from, 0), Latest: math.MaxInt64}
	if v.to != unset {
		span.Latest = v.to - 1
	}
	return span
}

func (v *view) listRecords(ctx context.Context) *listing {
	l := &listing{view: v, span: v.span(), after: bookmark{begun: v.next.begun, offsets: map[int32]int64{}}}
	maps.Copy(l.after.offsets, v.next.offsets)
	for _, p := range v.loaded {
		if _, unfinished := l.after.offsets[p.ID]; !unfinished && p.ID < v.next.begun {
			continue
		}
		if p.ID >= v.next.begun && l.full() || ctx.Err() != nil {
			l.waiting = true
			break
		}
		if err := l.add(ctx, p); err != nil {
			l.problems = append(l.problems, fmt.Errorf("%s: %w", p.name(), err))
		}
	}
	return l
}

// full reports whether further partitions must wait for the next page.
func (l *listing) full() bool {
	return len(l.after.offsets) >= maxSideBySide || l.span != nil && l.searched >= searchBytes
}

// add merges the next rows of a partition into the page.
func (l *listing) add(ctx context.Context, p *loadedPartition) error {
	l.after.begun = max(l.after.begun, p.ID+1)
	rows, next, err := l.read(ctx, p)
	if l.after.offsets[p.ID] = next; next >= p.HighWatermark {
		delete(l.after.offsets, p.ID)
	}
	all := merge(l.rows, rows)
	l.rows = atMost(all, pageRecords)
	for _, r := range all[len(l.rows):] {
		if next, ok := l.after.offsets[r.Partition]; !ok || r.Offset < next {
			l.after.offsets[r.Partition] = r.Offset
		}
	}
	return err
}

// read returns one row more than a page holds, or those that its share of the work finds. next is where to go on.
func (l *listing) read(ctx context.Context, p *loadedPartition) (rows []row, next int64, err error) {
	s := timeline.Search{Scan: timeline.Scan{To: p.HighWatermark, Isolation: commitlog.ReadCommitted},
		Span: timeline.Span{Earliest: math.MinInt64, Latest: math.MaxInt64}}
	s.Memory = l.memory
	limit := int64(math.MaxInt64)
	if l.span != nil {
		s.Span, limit = *l.span, searchBytes/int64(min(len(l.loaded), maxSideBySide))
	}
	if s.From, err = l.start(ctx, p); err != nil {
		return nil, s.To, err
	}
	err = s.Run(ctx, p.Log, limit, func(r timeline.Record) bool {
		rows = append(rows, l.newRow(p.ID, r))
		return len(rows) <= pageRecords
	})
	if l.searched += s.Bytes; errors.Is(err, context.DeadlineExceeded) {
		err = nil // the bookmark keeps the place
	}
	return rows, s.From, err
}

func (l *listing) start(ctx context.Context, p *loadedPartition) (int64, error) {
	if offset, ok := l.next.offsets[p.ID]; ok {
		return offset, nil
	}
	if l.span == nil && l.offset == unset && l.at != unset {
		return l.offsetAt(ctx, p, l.at)
	}
	return max(l.offset, 0), nil
}

// laterLink returns nil at the end of the list. Its address has absolute times, because "1h ago" moves.
func (l *listing) laterLink() *link {
	if len(l.after.offsets) == 0 && !l.waiting {
		return nil
	}
	if l.span == nil && len(l.loaded) == 1 && !l.waiting {
		id := l.loaded[0].ID
		return &link{Text: fmt.Sprint("Later records of partition ", id),
			Address: l.addressAt(id, l.after.offsets[id], showRecords)}
	}
	changes := []string{"show", showRecords, "next", l.after.String()}
	switch {
	case l.span != nil:
		changes = append(changes, "from", itoa(l.span.Earliest))
		if l.span.Latest != math.MaxInt64 {
			changes = append(changes, "to", itoa(l.span.Latest+1))
		}
	case l.offset != unset:
		changes = append(changes, "offset", itoa(l.offset))
	case l.at != unset:
		changes = append(changes, "at", itoa(l.at))
	}
	text := "More records"
	if len(l.rows) < pageRecords {
		text = "Search on"
	}
	return &link{Text: text, Address: l.address(changes...) + "#records"}
}
