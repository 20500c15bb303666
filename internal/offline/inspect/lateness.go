package inspect

import (
	"maps"
	"math"
	"slices"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
)

// Lateness measures how far the timestamps of records are behind the largest earlier timestamp in their partitions,
// which Kafka Streams calls stream time. The zero value is ready for use.
type Lateness struct {
	Records, Late int64
	MaxMs         int64

	counts map[int64]int64 // by the lateness in ms, rounded up to three digits
}

// Scan adds the selected records of a partition. The other records also advance the stream time, so a first pass finds
// the offsets of the selection, and a second one reads everything between them.
func (l *Lateness) Scan(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions,
	registry *schemas.Registry) error {
	span := scan.EmptyOffsetSpan()
	err := Extract(fsys, t, cfg, o, registry, nil, func(found Line) error {
		span.Include(found.Offset, found.Offset+1)
		return nil
	})
	if err != nil || span.From >= span.To {
		return err
	}
	log, err := target.OpenForScan(o.Usage.Counting(fsys), t, cfg)
	if err != nil {
		return err
	}
	defer log.Close()
	streamTime, err := largestTimestampBefore(fsys, t, cfg, span.From, o)
	if err != nil {
		return err
	}
	selector, inRange := NewSelector(t.Topic, o.Conditions, registry), o.Filter(log)
	mark := func(out []byte, h *record.Header, r *record.Record) []byte {
		if selected, _, _ := selector.Selects(h, r); selected && inRange.Matches(r) {
			return append(out, 1)
		}
		return out
	}
	between := CatOptions{Range: Range{FromOffset: &span.From, ToOffset: &span.To}, Committed: o.Committed,
		Usage: o.Usage, Omit: func(target.Omission) {}} // the first pass has reported what concerns the selection
	return Extract(fsys, t, cfg, between, nil, mark, func(found Line) error {
		streamTime = max(streamTime, found.Timestamp)
		if len(found.Text) > 0 && found.Timestamp >= 0 {
			l.add(streamTime - found.Timestamp)
		}
		return nil
	})
}

func (l *Lateness) add(ms int64) {
	l.Records++
	if ms == 0 {
		return
	}
	if l.counts == nil {
		l.counts = map[int64]int64{}
	}
	l.Late++
	l.MaxMs = max(l.MaxMs, ms)
	unit := int64(1)
	for ms/unit >= 1000 {
		unit *= 10
	}
	missing := (unit - ms%unit) % unit
	l.counts[ms+min(missing, math.MaxInt64-ms)]++
}

// Percentile returns the lateness that the given number of records in a thousand do not exceed. It is at most one
// percent too high.
func (l *Lateness) Percentile(perThousand int64) int64 {
	rank := (l.Records*perThousand + 999) / 1000
	seen, result := l.Records-l.Late, int64(0)
	for _, ms := range slices.Sorted(maps.Keys(l.counts)) {
		if seen >= rank {
			break
		}
		seen += l.counts[ms]
		result = ms
	}
	return min(result, l.MaxMs)
}
