package tidemark

import (
	"context"
	"errors"
	"iter"
	"math"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// Query selects records for [Log.Find]. A record must meet all conditions, and the zero value selects every record.
type Query struct {
	// Key selects the records with exactly this key. If it is nil, any key matches. An empty key does not match null.
	Key []byte
	// From and To select the records with a time in [From, To). Both are truncated to milliseconds, like the time of a
	// record. The zero Time leaves that side open. If either is set, records without a timestamp do not match.
	From, To time.Time
	// ReadCommitted selects what a consumer with isolation.level=read_committed sees. It omits aborted transactions,
	// and ends before the first record of the oldest open transaction.
	ReadCommitted bool
}

// Find iterates, in offset order, over the records that match q, up to the end that the log has when the iteration
// starts. It finds all of them even if their times are out of order, and uses the log's indexes to skip the parts that
// cannot match; see [Options.KeyIndex]. The caller may keep and modify the bytes of a Record.
//
// After [ErrCorrupt], the caller may continue the iteration to get the matches after the corruption. Any other error
// ends it: [ErrClosed], the error of ctx, or an I/O error.
func (l *Log) Find(ctx context.Context, q Query) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		s, err := l.newSearch(ctx, q)
		if err != nil {
			yield(Record{}, err)
			return
		}
		visit := func(b *commitlog.Batch, r *record.Record) bool {
			return b.IsControl() || b.Aborted || yield(cloneRecord(r), nil)
		}
		for {
			from := s.From
			err := s.Run(ctx, l.reader, visit)
			if err == nil || !yield(Record{}, err) || !errors.Is(err, ErrCorrupt) || s.From == from {
				return
			}
		}
	}
}

func (l *Log) newSearch(ctx context.Context, q Query) (s commitlog.Search, err error) {
	if err := ctx.Err(); err != nil {
		return s, err
	}
	s.From, s.To, s.Earliest, s.Latest = l.StartOffset(), l.EndOffset(), math.MinInt64, math.MaxInt64
	if q.Key != nil {
		s.Keys = [][]byte{q.Key}
	}
	if !q.From.IsZero() || !q.To.IsZero() {
		s.Earliest = max(q.From.UnixMilli(), 0)
	}
	if !q.To.IsZero() {
		s.Latest = q.To.UnixMilli() - 1
	}
	if q.ReadCommitted {
		s.Isolation = commitlog.ReadCommitted
		s.To, err = l.lastStableOffset()
	}
	return s, err
}

func (l *Log) lastStableOffset() (int64, error) {
	if l.writer != nil {
		return l.writer.LastStableOffset(l.EndOffset()), nil
	}
	if known := l.stable.Load(); known != nil {
		return *known, nil
	}
	offset, err := l.reader.ReplayLastStableOffset()
	if err == nil {
		l.stable.Store(&offset)
	}
	return offset, err
}

// BuildKeyIndex builds the key index of each full segment that lacks one, without waiting for the background task. It
// requires [Options.KeyIndex], and can fail with [ErrReadOnly], [ErrClosed], the error of ctx or an I/O error.
func (l *Log) BuildKeyIndex(ctx context.Context) error {
	if l.writer == nil {
		return ErrReadOnly
	}
	if !l.reader.Config().KeyIndex {
		return errors.New("build key index: the store was opened without Options.KeyIndex")
	}
	if err := l.writer.BuildKeyIndexes(ctx, nil); err != nil || !l.writer.Closed() {
		return err
	}
	return ErrClosed
}
