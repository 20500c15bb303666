package timeline

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"tidemark/internal/human"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// Scan selects the records for [EachRecord].
type Scan struct {
	From, To  int64 // offsets
	Isolation commitlog.Isolation
	record.IterOptions
}

// Record is a record with the header of its batch. It is valid only during the call that receives it.
type Record struct {
	*record.Record
	Batch   record.Header
	Aborted bool // known only with ReadCommitted
}

const scanBytes = 64 << 10

// EachRecord passes records to each, markers and aborted ones included, until it returns false. Damage is an error.
func EachRecord(ctx context.Context, r *commitlog.Reader, s Scan, each func(Record) bool) error {
	return s.run(ctx, r, scanBytes, each)
}

// run reads pieces of readBytes. After an error, s.From is at the damage or past the batch that cannot be decoded.
func (s *Scan) run(ctx context.Context, r *commitlog.Reader, readBytes int, each func(Record) bool) error {
	var data []byte
	for s.From < s.To {
		if err := ctx.Err(); err != nil {
			return err
		}
		slice, err := r.Read(max(s.From, r.StartOffset()), commitlog.ReadOptions{
			MaxBytes: readBytes, MinOneBatch: true, UpTo: r.EndOffset(), Isolation: s.Isolation})
		if err == nil {
			data, err = slice.AppendTo(data[:0])
			slice.Release()
		}
		if err != nil {
			return err
		}
		from := s.From
		if err := s.batches(data, slice.AbortedTxns, each); err != nil || s.From == from {
			return err
		}
	}
	return nil
}

// batches moves s.From past the whole batches in data, or to s.To when the scan is over.
func (s *Scan) batches(data []byte, aborted []index.AbortedTxn, each func(Record) bool) error {
	var it record.Iterator
	defer it.Close()
	for len(data) > 0 && s.From < s.To {
		h, entry, rest, err := record.NextEntry(data)
		if errors.Is(err, record.ErrShort) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := it.Reset(entry, s.IterOptions); err != nil {
			s.From = h.NextOffset()
			return err
		}
		r := Record{Batch: h, Aborted: h.IsTransactional() && slices.ContainsFunc(aborted, func(t index.AbortedTxn) bool {
			return t.ProducerID == h.ProducerID && t.FirstOffset <= h.LastOffset && h.LastOffset < t.LastOffset
		})}
		for it.Next() {
			if r.Record = it.Record(); r.Offset >= s.To || r.Offset >= s.From && !each(r) {
				s.From = s.To
				return nil
			}
		}
		if s.From, data = max(s.From, h.NextOffset()), rest; it.Err() != nil {
			return it.Err()
		}
	}
	return nil
}

// Reading configures a pass over all records. Its fields may be nil.
type Reading struct {
	Memory   record.Memory
	Progress func(bytes int64)
}

func (l *Log) readAll(ctx context.Context, o Reading, each func(Record)) error {
	for _, s := range l.Placed {
		scan := Scan{From: max(s.BaseOffset, l.Start), To: s.NextOffset}
		scan.SkipKV, scan.Memory = true, o.Memory
		err := EachRecord(ctx, l.Reader, scan, func(r Record) bool { each(r); return true })
		if err = errors.Join(err, l.UnloadSegment(s.BaseOffset)); err != nil {
			return fmt.Errorf("the records cannot be counted: %w", err)
		}
		if o.Progress != nil {
			o.Progress(s.SizeBytes)
		}
	}
	return nil
}

// ReadSpan is [Log.Span] from the records. It reads the whole log.
func (l *Log) ReadSpan(ctx context.Context, nowMs int64, o Reading) (from, to int64, err error) {
	from, to = lastMs, -1
	largest := to
	err = l.readAll(ctx, o, func(r Record) {
		if ms := min(r.Timestamp, lastMs); ms >= 0 {
			if from, largest = min(from, ms), max(largest, ms); !human.InFuture(ms, nowMs) {
				to = max(to, ms)
			}
		}
	})
	if to < 0 {
		to = largest
	}
	return from, to, err
}

// CountInto reads the whole log and adds each record, except markers, to the bar of its own timestamp.
func (l *Log) CountInto(ctx context.Context, bars []Bar, o Reading) error {
	var outside Bar
	barAt := func(ms int64) *Bar {
		i := sort.Search(len(bars), func(i int) bool { return bars[i].To > ms })
		if ms < 0 || i == len(bars) || ms < bars[i].From {
			return &outside
		}
		return &bars[i]
	}
	batch := int64(-1)
	return l.readAll(ctx, o, func(r Record) {
		if r.Batch.LastOffset != batch {
			batch = r.Batch.LastOffset
			barAt(r.Batch.MaxTimestamp).Bytes.addBetween(Amount{}, exactly(int64(r.Batch.SizeBytes)))
		}
		if !r.Batch.IsControl() {
			barAt(r.Timestamp).Offsets.addBetween(Amount{}, exactly(1))
		}
	})
}
