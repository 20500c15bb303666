package clusterlog

import (
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/batchlog"
)

const (
	// The fetches of a stream start small, because a limit may end it soon.
	minFetchBytes, maxFetchBytes = 64 << 10, 8 << 20
	// usualBatchBytes is the default batch.size of Kafka's producer.
	usualBatchBytes = 16 << 10
	// sharedFetchBytes is divided among concurrent reads.
	sharedFetchBytes = 32 << 20
	// maxPipelined limits the ranges of a partition that are fetched in one round trip.
	maxPipelined = 64
)

// search reads the offsets that the leader's indexes cannot exclude.
func (s *stream) search() error {
	q := s.query
	if !q.Timed() && len(q.Keys) == 0 || q.To-q.From == 1 {
		return s.readRest()
	}
	for ; q.From < q.To; q.From = s.next {
		found, err := s.candidates(q)
		switch {
		case errors.Is(err, errUnsupported):
			return s.scanFromTime()
		case errors.Is(err, kerr.OffsetOutOfRange):
			err = s.skipOutOfRange(q.From)
		case err == nil:
			if err = s.readRanges(found.Ranges); err == nil {
				s.advance(result{next: found.NextOffset})
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scanFromTime finishes the search with standard requests.
func (s *stream) scanFromTime() error {
	s.usage.Fallback.Store(true)
	first, err := s.startOfTime(s.query.Earliest)
	if err != nil {
		return err
	}
	if first > s.next {
		start, _, err := s.currentOffsets() // the lookup also passes over records that have just been deleted
		if err != nil {
			return err
		}
		s.skipDeleted(start)
		if err := s.readMissedRemote(first); err != nil {
			return err
		}
		s.advance(result{next: first})
	}
	return s.readRest()
}

// readMissedRemote reads the remote offsets that a timestamp lookup with the result first may have passed over. Kafka
// searches only the first remote segment whose largest timestamp is large enough. If DeleteRecords has removed the
// matches there, it continues in the local log. Only a remote result is therefore reliable, and the timestamp of the
// last remote batch usually gives one that leaves just that batch to read.
func (s *stream) readMissedRemote(first int64) error {
	if s.info.Start == 0 {
		return nil
	}
	local, err := s.listOffset(earliestLocal)
	if errors.Is(err, errUnsupported) {
		return nil
	}
	remote := protocol.OffsetRange{From: s.next, To: min(local.offset, s.query.To)}
	if err != nil || remote.To <= remote.From || first < remote.To {
		return err
	}
	last, err := s.fetch(fetchQuery{offset: remote.To - 1, maxBytes: usualBatchBytes})
	if err != nil && !errors.Is(err, kerr.OffsetOutOfRange) {
		return fmt.Errorf("cannot read offset %d: %w", remote.To-1, err)
	}
	var ms int64
	for b, err := range batchlog.Split(last.RecordBatches) {
		if err == nil && b.Header.BaseOffset < remote.To {
			ms = max(ms, b.Header.MaxTimestamp)
		}
	}
	found, err := s.listOffset(min(ms, s.query.Earliest))
	if err != nil {
		return err
	}
	if found.offset < remote.To {
		remote.From = max(remote.From, found.offset)
	}
	return s.readRanges([]protocol.OffsetRange{remote})
}

func (s *stream) readRest() error {
	return s.readRanges([]protocol.OffsetRange{{From: s.next, To: s.query.To}})
}

// readRanges reads ascending ranges, and skips the offsets between them. A size is 0 if it is unknown.
func (s *stream) readRanges(ranges []protocol.OffsetRange) error {
	for len(ranges) > 0 {
		if err := s.ctx.Err(); err != nil {
			return err
		}
		if min(ranges[0].To, s.query.To) <= s.next {
			ranges = ranges[1:]
			continue
		}
		for i, f := range s.fetchRanges(ranges) {
			if err := s.readRanges(ranges[:i]); err != nil { // the response for the previous range may have been short
				return err
			}
			if err := s.accept(f); err != nil {
				return err
			}
			if r := &ranges[i]; r.SizeBytes > 0 { // the size is only an estimate
				r.SizeBytes = max(r.SizeBytes-f.wholeBytes, minFetchBytes)
			}
		}
	}
	return nil
}

// rangeFetch is the fetch of a range, or of its beginning.
type rangeFetch struct {
	fetchQuery
	fetched
	err        error
	wholeBytes int64 // of the complete batches
}

// fetchRanges fetches as many of the first ranges at once as fit into one fetch size, or else part of the first one.
func (s *stream) fetchRanges(ranges []protocol.OffsetRange) (fetches []*rangeFetch) {
	left, claimed := s.allowance, s.isClaimed()
	if claimed {
		left = max(min(s.fetchBytes, sharedFetchBytes/max(s.cluster.readers.Load(), 1)), minFetchBytes)
		s.fetchBytes = min(4*s.fetchBytes, maxFetchBytes)
	}
	if s.query.To-s.query.From == 1 {
		left = usualBatchBytes
	}
	var running sync.WaitGroup
	for i, r := range ranges[:min(len(ranges), maxPipelined)] {
		f := &rangeFetch{fetchQuery: fetchQuery{offset: max(r.From, s.next), maxBytes: r.SizeBytes,
			committed: s.query.Committed}}
		if r.SizeBytes <= 0 || r.SizeBytes > left {
			if i > 0 {
				break
			}
			f.maxBytes, f.mayGrow = left, claimed
		}
		left, fetches = left-f.maxBytes, append(fetches, f)
		running.Go(func() { f.fetched, f.err = s.fetch(f.fetchQuery) })
	}
	running.Wait()
	for _, f := range fetches {
		s.allowance -= int64(len(f.RecordBatches))
	}
	if !claimed && s.allowance < 0 && !s.readAhead.overdraw(s, -s.allowance) {
		s.advance(result{}) // waits until the stream is claimed; the batches are then fetched again
		return nil
	}
	return fetches
}

// accept passes on the batches of a response that are new and not aborted.
func (s *stream) accept(f *rangeFetch) error {
	s.next = max(s.next, f.offset)
	switch {
	case errors.Is(f.err, kerr.OffsetOutOfRange):
		return s.skipOutOfRange(f.offset)
	case f.err != nil:
		return fmt.Errorf("cannot read offset %d: %w", f.offset, f.err)
	case len(f.RecordBatches) == 0:
		s.advance(result{next: s.query.To})
		return nil
	}
	r, aborted := result{batches: f.RecordBatches[:0], next: s.next}, NewAbortFilter(f.AbortedTransactions)
	end := int64(0) // of the previous batch
	for b, err := range batchlog.Split(f.RecordBatches) {
		if err != nil && (end > f.offset || s.next > f.offset) {
			end = max(end, s.next)
			break // the next fetch begins with this batch, in case it was corrupted in transit
		}
		if err != nil {
			return s.skipCorrupt(b, err)
		}
		if b.Header.BaseOffset < end { // the checksum does not cover the base offset
			return fmt.Errorf("the log is corrupt: offset %d follows offset %d", b.Header.BaseOffset, end-1)
		}
		end, f.wholeBytes = b.Header.NextOffset(), f.wholeBytes+int64(len(b.Bytes))
		if !aborted.Aborted(&b.Header) && end > r.next && r.next < s.query.To {
			r.batches = append(r.batches, b.Bytes...) // in place
		}
		r.next = max(r.next, end)
	}
	if end <= f.offset {
		return fmt.Errorf("cannot read offset %d: the broker returns only earlier offsets", f.offset)
	}
	s.advance(r)
	return nil
}

// skipCorrupt reports the batch at s.next and moves past it. If its header is doubtful, it skips only one offset, and
// the broker's index decides where the next batch begins.
func (s *stream) skipCorrupt(b batchlog.Batch, cause error) error {
	if len(b.Bytes) == 0 {
		return fmt.Errorf("cannot read offset %d: %w", s.next, cause)
	}
	r := result{next: s.next + 1, omission: new(s.target().OmitCorrupt())}
	if h := b.Header; h.BaseOffset <= s.next && h.Count == h.LastOffsetDelta()+1 {
		r.next = max(r.next, h.NextOffset())
	}
	s.advance(r)
	return nil
}

func (s *stream) skipOutOfRange(offset int64) error {
	start, err := s.startAfter(offset)
	if err == nil {
		s.skipDeleted(start)
	}
	return err
}

// skipDeleted moves the stream to the log start offset if it is before it.
func (s *stream) skipDeleted(start int64) {
	if start = min(start, s.query.To); start > s.next {
		s.advance(result{next: start, omission: new(s.target().OmitOffsets(target.Gap, s.next, start,
			"offsets %d to %d were deleted during the search, by retention or DeleteRecords", s.next, start-1))})
	}
}
