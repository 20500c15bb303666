package commitlog

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"tidemark/internal/storage/batchlog"
	"tidemark/record"
)

// Search reads the records of an open log that match a [CandidateQuery], however their timestamps are ordered. It reads
// only the ranges from [Reader.Candidates], and can be paused and continued.
type Search struct {
	CandidateQuery               // From advances as the search proceeds, and reaches To when it is done
	Isolation      Isolation     // as in [Span]
	Memory         record.Memory // for decompression; may be nil
	MaxWork        int64         // the search pauses once Work reaches it; 0 means no limit

	Stats    IndexStats
	LogBytes int64 // size of the batches read
	Work     int64 // bytes read from the log and its indexes, plus the size of the decoded keys and values
}

// searchReadBytes is the largest read of a search, unless a batch is larger.
const searchReadBytes = 64 << 10

var errPaused = errors.New("the search is paused")

// Run calls fn for each match in log order, including markers and aborted records, and pauses when fn returns false.
//
// It checks ctx and MaxWork only after a batch or a segment, so every call makes progress even if the indexes are slow
// to load. After a corruption error, From is past the corrupt range, so that the search can continue.
func (s *Search) Run(ctx context.Context, r *Reader, fn func(*Batch, *record.Record) bool) (err error) {
	for s.From = max(s.From, r.StartOffset()); s.From < s.To && err == nil; {
		err = s.readSegment(ctx, r, fn)
	}
	if errors.Is(err, errPaused) {
		return nil
	}
	return err
}

// readSegment searches one segment at a time, because a pause would waste the index lookups in later ones.
func (s *Search) readSegment(ctx context.Context, r *Reader, fn func(*Batch, *record.Record) bool) error {
	q := s.CandidateQuery
	q.MaxSegments = 1
	found, err := r.Candidates(q)
	if batchlog.AsCorruption(err) != nil { // corruption hides where the time range begins
		to := min(r.segmentEnd(s.From), s.To)
		found = Candidates{Ranges: []Stretch{{End: searchReadBytes, From: s.From, To: to}}, Next: to}
	} else if err != nil {
		return err
	}
	s.Stats.Add(found.Stats)
	s.Work += found.Stats.BytesRead
	for _, one := range found.Ranges {
		if err := s.readRange(ctx, r, one, fn); err != nil {
			return err
		}
	}
	if found.Done {
		s.From = s.To
		return nil
	}
	s.From = max(s.From, found.Next)
	return s.checkLimits(ctx)
}

func (s *Search) readRange(ctx context.Context, r *Reader, one Stretch, fn func(*Batch, *record.Record) bool) error {
	s.From = max(s.From, one.From)
	span := Span{From: s.From, To: one.To, Isolation: s.Isolation, SkipDeleted: true,
		ReadAhead: int(min(one.SizeBytes(), searchReadBytes))}
	for b, err := range r.Batches(context.WithoutCancel(ctx), span) {
		if err != nil {
			s.From = r.AfterCorruption(s.From)
			return err
		}
		if err = s.readBatch(b, fn); errors.Is(err, errPaused) {
			return err
		}
		if s.From = min(b.NextOffset(), one.To); err != nil {
			return err
		}
		if err := s.checkLimits(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *Search) readBatch(b *Batch, fn func(*Batch, *record.Record) bool) error {
	s.LogBytes += int64(b.SizeBytes)
	s.Work += int64(b.SizeBytes)
	for one, err := range b.Records(record.IterOptions{Memory: s.Memory}) {
		if err != nil {
			return wrapCorruption(err)
		}
		s.From = one.Offset + 1
		s.Work += int64(len(one.Key) + len(one.Value))
		if s.matches(one) && !fn(b, one) {
			return errPaused
		}
	}
	return nil
}

func (s *Search) matches(r *record.Record) bool {
	if r.Timestamp < s.Earliest || r.Timestamp > s.Latest {
		return false
	}
	return len(s.Keys) == 0 ||
		r.Key != nil && slices.ContainsFunc(s.Keys, func(key []byte) bool { return bytes.Equal(key, r.Key) })
}

func (s *Search) checkLimits(ctx context.Context) error {
	if s.MaxWork > 0 && s.Work >= s.MaxWork {
		return errPaused
	}
	return ctx.Err()
}
