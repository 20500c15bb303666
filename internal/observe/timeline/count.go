package timeline

import (
	"context"
	"errors"
	"fmt"
	"sort"

	"tidemark/record"
)

// ReadOptions configures a pass over the records.
type ReadOptions struct {
	Memory record.Memory // may be nil
	// SpreadBytes divides the size of a batch among its offsets, so that a batch that spans several bars makes no spike.
	// Otherwise a batch counts at its largest timestamp.
	SpreadBytes bool
}

// ReadTimeRange is like [Log.TimeRange], but reads all records instead of the indexes.
func (l *Log) ReadTimeRange(ctx context.Context, nowMs int64, o ReadOptions) (from, to int64, err error) {
	t := NewTally(quarterHour, nowMs)
	err = l.readSamples(ctx, o, t.Add)
	from, to = t.TimeRange()
	return from, to, err
}

// CountInto adds each record, except markers, to the bar of its own timestamp.
func (l *Log) CountInto(ctx context.Context, bars []Bar, o ReadOptions) error {
	if len(bars) == 0 {
		return nil
	}
	return l.readSamples(ctx, o, func(s Sample) { AddSample(bars, s) })
}

// AddSample adds a sample to the bar of its timestamp, if there is one.
func AddSample(bars []Bar, s Sample) {
	i := sort.Search(len(bars), func(i int) bool { return bars[i].To > s.Ms })
	if s.Ms >= 0 && i < len(bars) && s.Ms >= bars[i].From {
		bars[i].Offsets.addBetween(Estimate{}, exactly(s.Records))
		bars[i].Bytes.addBetween(Estimate{}, exactly(s.Bytes))
	}
}

// readSamples calls fn for each record, except markers. Unless its bytes are spread, a batch is a sample of its own.
// Corruption is an error.
func (l *Log) readSamples(ctx context.Context, o ReadOptions, fn func(Sample)) error {
	batch, seen := int64(-1), int64(0) // the last offset of the current batch, and the number of its records so far
	err := l.readAll(ctx, o, func(r Record) {
		if r.Batch.IsControl() {
			return
		}
		if r.Batch.LastOffset != batch {
			batch, seen = r.Batch.LastOffset, 0
		}
		s := Sample{Ms: r.Timestamp, Records: 1}
		if size, n := int64(r.Batch.SizeBytes), int64(r.Batch.Count); o.SpreadBytes && n > 0 {
			s.Bytes = size*(seen+1)/n - size*seen/n
		} else if seen == 0 {
			fn(Sample{Ms: r.Batch.MaxTimestamp, Bytes: size})
		}
		seen++
		fn(s)
	})
	if err != nil {
		return fmt.Errorf("the records cannot be counted: %w", err)
	}
	return nil
}

func (l *Log) readAll(ctx context.Context, o ReadOptions, fn func(Record)) error {
	for _, s := range l.Placed {
		records := Scan{From: max(s.BaseOffset, l.Start), To: s.NextOffset}
		records.SkipKV, records.Memory = true, o.Memory
		err := EachRecord(ctx, l.Reader, records, func(r Record) bool { fn(r); return true })
		if err = errors.Join(err, l.UnloadSegment(s.BaseOffset)); err != nil {
			return err
		}
	}
	return nil
}
