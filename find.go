package tidemark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math"
	"path/filepath"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/search/filter"
	"tidemark/internal/storage/search/logsearch"
	"tidemark/record"
)

// Query selects records for [Log.Find]. A record must meet all conditions, and the zero value selects every record.
type Query struct {
	// Key selects the records with exactly this key. If it is nil, every key matches, including null. If it
	// is empty but not nil, only the empty key matches.
	Key []byte
	// From and To select the records with a time in [From, To). Both are truncated to milliseconds, like the time of a
	// record. The zero Time leaves that side open. If either is set, records without a timestamp do not match.
	From, To time.Time
	// Headers selects the records that have all of these headers. A nil Value matches every value.
	Headers []Header
	// Producers, unless it is empty, selects the records with one of these producer ids. -1 stands for none.
	Producers []int64
	// Invert selects the records of the time range that fail one of Key, Headers and Producers instead.
	Invert bool

	// ReadCommitted ends the search without an error before the oldest open transaction, like a consumer with
	// isolation.level=read_committed. Unlike a consumer, it does not stop at the high watermark of a broker's log.
	ReadCommitted bool
	// ReadUncommitted includes the records of open and aborted transactions. It takes precedence over ReadCommitted.
	ReadUncommitted bool
}

// ErrPartial means that [Log.Find] has returned only some of the matching records. The error that wraps it says why.
var ErrPartial = errors.New("the result is partial")

// Find iterates, in offset order, over the records that match q, up to the end that the log has when the iteration
// starts. It finds all of them even if their times are out of order, and uses the log's indexes to skip the parts that
// cannot match; see [Options.KeyIndex]. Unlike [Log.Read], it skips the records that retention deletes before it
// reaches them. The caller may keep and modify the bytes of a Record.
//
// By default it returns only committed records. The last result is [ErrPartial] if an open transaction holds a match
// back, or if compaction has passed q.To, so that later records may have replaced some of the range. If the
// directory does not record how far a log is compacted, as on a follower, a gap in the offsets counts as compaction.
//
// After [ErrCorrupt], the caller may continue the iteration to get the matches after the corruption. Any other error
// ends it: [ErrClosed], the error of ctx, or an I/O error.
func (l *Log) Find(ctx context.Context, q Query) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		s, end, err := l.newSearch(ctx, q)
		if err != nil {
			yield(Record{}, err)
			return
		}
		matches, wanted := q.content(), true
		visit := func(b *commitlog.Batch, r *record.Record) bool {
			wanted = b.Aborted || !matches(&b.Header, r) || yield(cloneRecord(r), nil)
			return wanted
		}
		// After a corrupt batch, Run has moved s.From past it, and the search goes on unless it made no progress.
		for {
			from := s.From
			err := s.Run(ctx, l.reader, visit)
			if err == nil {
				break
			}
			if !yield(Record{}, err) || !errors.Is(err, ErrCorrupt) || s.From == from {
				return
			}
		}
		if !wanted {
			return
		}
		if err := cmp.Or(l.checkHeldBack(ctx, q, s.Filter, end), l.checkCompacted(ctx, s.Filter, end)); err != nil {
			yield(Record{}, err)
		}
	}
}

// content returns the test for everything but the time range.
func (q *Query) content() func(*record.Header, *record.Record) bool {
	content := filter.Content{Producers: q.Producers}
	for _, h := range q.Headers {
		wanted := filter.Header{Name: h.Key}
		if h.Value != nil {
			wanted.Values = [][]byte{h.Value}
		}
		content.Headers = append(content.Headers, wanted)
	}
	keys := [][]byte{q.Key}
	return func(h *record.Header, r *record.Record) bool {
		hasKey := q.Key == nil || filter.HasKey(keys, r)
		return (hasKey && content.Matches(h, r)) != q.Invert
	}
}

// newSearch also returns the end of the log, which is past that of the search if a transaction is open.
func (l *Log) newSearch(ctx context.Context, q Query) (s logsearch.Search, end int64, err error) {
	if err := ctx.Err(); err != nil {
		return s, 0, err
	}
	end = l.EndOffset()
	s.Filter = filter.Offsets(l.StartOffset(), end)
	s.SkipMarkers = true
	if q.Key != nil && !q.Invert {
		s.Keys = [][]byte{q.Key}
	}
	if !q.From.IsZero() {
		s.Earliest = clampedMillis(q.From)
	}
	if !q.To.IsZero() {
		s.Latest = clampedMillis(q.To) - 1
	}
	if !q.ReadUncommitted {
		s.Isolation = commitlog.ReadCommitted
		s.To, err = l.lastStableOffset()
	}
	return s, end, err
}

// checkHeldBack looks for a match between the end of a finished search and the end of the log.
func (l *Log) checkHeldBack(ctx context.Context, q Query, searched filter.Filter, end int64) error {
	if q.ReadCommitted {
		return nil
	}
	rest := logsearch.Search{Filter: searched}
	rest.From, rest.To = searched.To, end
	matches, found := q.content(), false
	err := rest.Run(ctx, l.reader, func(b *commitlog.Batch, r *record.Record) bool {
		found = matches(&b.Header, r)
		return !found
	})
	if found {
		return fmt.Errorf("%w: an open transaction holds back the records from offset %d on", ErrPartial, searched.To)
	}
	return err
}

// checkCompacted tests whether compaction has passed the time range of a finished search.
func (l *Log) checkCompacted(ctx context.Context, searched filter.Filter, end int64) error {
	if searched.Latest == math.MaxInt64 {
		return nil
	}
	name, _ := layout.PartitionDirAt(l.reader.Dir())
	file := filepath.Join(filepath.Dir(l.reader.Dir()), checkpoint.CleanerOffsetFile)
	cleaned, err := l.checkpoints.ReadOffsets(l.reader.FS(), file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// The store's configs need not be those with which the log was written, so they cannot rule compaction out.
	compaction := logsearch.ReplicaCompaction(cleaned[kafka.TopicPartition{Topic: name.Topic, Partition: name.Partition}],
		l.reader.Config().CleanupPolicy.Compact(), false)
	searched.From, searched.To = l.StartOffset(), end
	earliest, err := compaction.EarliestCompleteEnd(ctx, l.reader, searched, end)
	if err != nil || earliest == 0 {
		return err
	}
	return fmt.Errorf("%w: compaction has passed the end of the range; the earliest time that can be answered is %s",
		ErrPartial, time.UnixMilli(earliest).UTC().Format(time.RFC3339Nano))
}

// clampedMillis is like t.UnixMilli, but does not overflow for a time such as time.Unix(1<<62, 0).
func clampedMillis(t time.Time) int64 {
	const limit = math.MaxInt64/1000 - 1
	return time.Unix(min(max(t.Unix(), -limit), limit), int64(t.Nanosecond())).UnixMilli()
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

// BuildKeyIndexes builds the missing key indexes now, and returns when every segment but the active one has its index.
// It requires [Options.KeyIndex], and can fail with [ErrReadOnly], [ErrClosed], the error of ctx or an I/O error.
func (l *Log) BuildKeyIndexes(ctx context.Context) error {
	if l.writer == nil {
		return ErrReadOnly
	}
	if !l.reader.Config().KeyIndex {
		return errors.New("build key indexes: the store was opened without Options.KeyIndex")
	}
	if err := l.keys.Build(ctx, l.writer, nil); err != nil {
		return err
	}
	return l.writer.Err() // a log that has failed or is closed builds nothing
}
