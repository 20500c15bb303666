package tidemark

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/record"
)

// Header is one header of a record; a nil Value is null.
type Header = record.RecordHeader

// Record is one record of a log.
type Record struct {
	Offset int64 // set by Read; Append ignores it and assigns the next offset
	// Time is stored with millisecond precision. Append uses the current time if Time is zero or if
	// message.timestamp.type is LogAppendTime. A record without a timestamp is read with the zero Time.
	Time       time.Time
	Key, Value []byte // nil means null, which differs from empty
	Headers    []Header
}

// Found is the result of [Log.OffsetForTime].
type Found struct {
	Offset int64
	Time   time.Time
}

// readChunk is the size of one read in bytes. A larger batch is still read whole.
const readChunk = 1 << 20

// Log is the log of one partition. Get it from [Store.Create] or [Store.Log].
type Log struct {
	reader          *commitlog.Reader
	writer          *commitlog.Log      // nil in a read-only store
	keys            *keyindexer.Indexer // nil in a read-only store
	checkpoints     *checkpoint.Cache
	highWatermarkMu sync.Mutex
	stable          atomic.Pointer[int64] // caches the last stable offset in a read-only store
}

func (s *Store) writableLog(log *commitlog.Log) *Log {
	return &Log{reader: &log.Reader, writer: log, keys: s.set.KeyIndexer(), checkpoints: s.checkpoints}
}

// StartOffset returns the first offset that can be read.
func (l *Log) StartOffset() int64 { return l.reader.StartOffset() }

// EndOffset returns the offset that the next record will get.
func (l *Log) EndOffset() int64 { return l.reader.EndOffset() }

// Append appends the records as one batch and returns the offset of the first record. It appends either all records or
// none, and compresses them according to compression.type.
//
// It can fail with [ErrReadOnly], [ErrClosed] or [ErrDiskFull]. If Kafka would reject the batch, for example because it
// exceeds max.message.bytes or has a timestamp too far ahead, the error has Kafka's text. After any other I/O error,
// the log rejects appends until the store is reopened.
func (l *Log) Append(records ...Record) (offset int64, err error) {
	if l.writer == nil {
		return 0, ErrReadOnly
	}
	if len(records) == 0 {
		return l.EndOffset(), nil
	}
	now := time.Now()
	o := record.DefaultBuilderOptions()
	o.Codec = codec(l.reader.Config().CompressionType)
	b := record.NewBuilder(o)
	for _, r := range records {
		if r.Time.IsZero() {
			r.Time = now
		}
		if err := b.Append(r.Time.UnixMilli(), r.Key, r.Value, r.Headers); err != nil {
			return 0, fmt.Errorf("append: %w", err)
		}
	}
	info, err := l.writer.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{})
	if err != nil {
		return 0, appendError(err)
	}
	l.advanceHighWatermark()
	return info.BaseOffset, nil
}

// appendError adds the error of the first invalid record, because Kafka's text for the batch may not identify it.
func appendError(err error) error {
	var rejected *commitlog.AppendError
	if errors.As(err, &rejected) && len(rejected.RecordErrors) > 0 {
		first := rejected.RecordErrors[0]
		return fmt.Errorf("append: %w: record %d: %s", err, first.BatchIndex, first.Message)
	}
	return fmt.Errorf("append: %w", err)
}

// advanceHighWatermark moves the high watermark to the log end, because an embedded log has no replicas to wait for.
// The lock keeps a concurrent append from moving it back.
func (l *Log) advanceHighWatermark() {
	l.highWatermarkMu.Lock()
	defer l.highWatermarkMu.Unlock()
	l.writer.UpdateHighWatermark(l.reader.EndOffset())
}

func codec(t commitlog.CompressionType) record.Codec {
	if t == commitlog.CompressionProducer {
		return record.None
	}
	return record.Codec(t)
}

// Flush writes all appended records to disk, so that they survive a power loss.
//
// It returns [ErrReadOnly] in a read-only store. After an I/O error, the log rejects appends until the store is
// reopened.
func (l *Log) Flush() error {
	if l.writer == nil {
		return ErrReadOnly
	}
	return l.writer.Flush()
}

// OffsetForTime returns the first record, in offset order, whose time is t or later. It returns false if there is none.
// Like ListOffsets, it can return a transaction marker, which has the broker's time; [Log.Find] ignores those.
// It can fail with [ErrClosed] or an I/O error, and with [ErrCorrupt] if a missing segment may have held the record.
func (l *Log) OffsetForTime(t time.Time) (Found, bool, error) {
	found, ok, err := l.reader.OffsetForTime(t.UnixMilli(), l.EndOffset(), nil)
	if err != nil {
		return Found{}, false, err
	}
	if !ok {
		return Found{}, false, l.checkNoHoleBefore(l.EndOffset())
	}
	if err := l.checkNoHoleBefore(found.Offset); err != nil {
		return Found{}, false, err
	}
	return Found{Offset: found.Offset, Time: timeOf(found.Timestamp)}, true, nil
}

func timeOf(ms int64) time.Time {
	if ms == record.NoTimestamp {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// Read iterates over the records from offset up to the end that the log has when the iteration starts. It includes the
// records of aborted and open transactions. The caller may keep and modify the bytes of a Record.
//
// An error ends the iteration. It is an *[OffsetOutOfRangeError], [ErrCorrupt], [ErrClosed] or an I/O error.
func (l *Log) Read(offset int64) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		if err := l.read(offset, yield); err != nil {
			yield(Record{}, err)
		}
	}
}

func (l *Log) read(offset int64, yield func(Record, error) bool) error {
	start, end := l.StartOffset(), l.EndOffset()
	if offset < start || offset > end {
		return &OffsetOutOfRangeError{Requested: offset, Start: start, End: end}
	}
	span := commitlog.Span{From: offset, To: end, ReadAhead: readChunk}
	for b, err := range l.reader.Batches(context.Background(), span) {
		if err != nil {
			return err
		}
		if b.IsControl() {
			continue
		}
		for r, err := range b.Records(record.IterOptions{}) {
			if err != nil || !yield(cloneRecord(r), nil) {
				return err
			}
		}
	}
	return nil
}

// cloneRecord copies a record, because the iterator reuses its buffers.
func cloneRecord(r *record.Record) Record {
	out := Record{Offset: r.Offset, Time: timeOf(r.Timestamp), Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, Header{Key: slices.Clone(h.Key), Value: slices.Clone(h.Value)})
	}
	return out
}
