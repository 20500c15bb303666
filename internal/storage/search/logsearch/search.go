// Package logsearch finds the records of an open log by time and key. Package scan does the same in parallel, for logs
// that do not change.
package logsearch

import (
	"context"
	"errors"
	"fmt"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// Search reads the records of an open log that match a filter, however their timestamps are ordered. It reads
// only the ranges from [commitlog.Reader.Candidates], and can be paused and continued.
type Search struct {
	filter.Filter                     // From advances as the search proceeds, and reaches To when it is done
	Isolation     commitlog.Isolation // as in [commitlog.Span]
	Memory        record.Memory       // for decompression; may be nil
	MaxWork       int64               // the search pauses once Work reaches it; 0 means no limit

	Stats    commitlog.IndexStats
	LogBytes int64 // size of the batches read
	Work     int64 // bytes read from the log and its indexes, plus the size of the decoded keys and values

	spanning *commitlog.SpanningAborts // of the current call of Run
}

// Visitor receives a match, which is valid only during the call.
type Visitor func(*commitlog.Batch, *record.Record) bool

// maxReadBytes is the largest read of a search, unless a batch is larger.
const maxReadBytes = 64 << 10

var errPaused = errors.New("the search is paused")

// Run calls fn for each match in log order, including aborted records, and pauses when fn returns false.
//
// It checks ctx and MaxWork only after a batch or a segment, so every call makes progress even if the indexes are slow
// to load. After a corruption error, From is past the corrupt range, so that the search can continue.
func (s *Search) Run(ctx context.Context, r *commitlog.Reader, fn Visitor) (err error) {
	s.spanning = new(commitlog.SpanningAborts)
	for s.From = max(s.From, r.StartOffset()); s.From < s.To && err == nil; {
		err = s.readSegment(ctx, r, fn)
	}
	if errors.Is(err, errPaused) {
		return nil
	}
	return err
}

// readSegment searches one segment at a time, because a pause would waste the index lookups in later ones.
func (s *Search) readSegment(ctx context.Context, r *commitlog.Reader, fn Visitor) error {
	filter := s.Filter
	if c, pending := r.PendingRepair(s.From); pending && c.IsHole() { // no index can rule out the missing records
		if c.From <= s.From {
			s.From = min(c.To, s.To)
			return fmt.Errorf("%w: %w", commitlog.ErrCorruptMessage, c.Err)
		}
		filter.To = min(filter.To, c.From)
	}
	found, err := r.Candidates(commitlog.CandidateQuery{Filter: filter, MaxSegments: 1})
	if batchlog.AsCorruption(err) != nil { // corruption hides where the time range begins
		to := min(r.SegmentEnd(s.From), s.To)
		found = commitlog.Candidates{Ranges: []commitlog.Stretch{{End: maxReadBytes, From: s.From, To: to}}, Next: to}
	} else if err != nil {
		return err
	}
	s.Stats.Add(found.Stats)
	s.Work += found.Stats.BytesRead
	for _, stretch := range found.Ranges {
		if err := s.readRange(ctx, r, stretch, fn); err != nil {
			return err
		}
	}
	if found.Done {
		s.From = max(s.From, filter.To)
		return nil
	}
	s.From = max(s.From, found.Next)
	return s.checkLimits(ctx)
}

func (s *Search) readRange(ctx context.Context, r *commitlog.Reader, stretch commitlog.Stretch, fn Visitor) error {
	s.From = max(s.From, stretch.From)
	span := commitlog.Span{From: s.From, To: stretch.To, Isolation: s.Isolation, SkipDeleted: true,
		ReadAhead: int(min(stretch.SizeBytes(), maxReadBytes)), Spanning: s.spanning}
	for b, err := range r.Batches(context.WithoutCancel(ctx), span) {
		if err != nil {
			s.From = r.AfterCorruption(s.From)
			return err
		}
		if err = s.readBatch(b, fn); errors.Is(err, errPaused) {
			return err
		}
		s.From = min(b.NextOffset(), stretch.To)
		if err != nil {
			return err
		}
		if err := s.checkLimits(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *Search) readBatch(b *commitlog.Batch, fn Visitor) error {
	s.LogBytes += int64(b.SizeBytes)
	s.Work += int64(b.SizeBytes)
	for rec, err := range b.Records(record.IterOptions{Memory: s.Memory}) {
		if _, corrupt := errors.AsType[*record.CorruptError](err); corrupt {
			return fmt.Errorf("%w: %w", commitlog.ErrCorruptMessage, err)
		}
		if err != nil {
			return err
		}
		matches := s.Matches(rec) && (!s.SkipMarkers || !b.IsControl())
		s.From = rec.Offset + 1
		s.Work += int64(len(rec.Key) + len(rec.Value))
		if matches && !fn(b, rec) {
			return errPaused
		}
	}
	return nil
}

func (s *Search) checkLimits(ctx context.Context) error {
	if s.MaxWork > 0 && s.Work >= s.MaxWork {
		return errPaused
	}
	return ctx.Err()
}
