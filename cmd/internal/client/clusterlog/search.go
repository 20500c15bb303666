package clusterlog

import (
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

const (
	// The fetches of a stream start small, because a limit may end it soon.
	minFetchBytes, maxFetchBytes = 64 << 10, 8 << 20
	// usualBatchBytes is the default batch.size of Kafka's producer.
	usualBatchBytes = 16 << 10
	// sharedFetchBytes is divided among concurrent reads.
	sharedFetchBytes = 32 << 20
	// maxPipelined limits the ranges of a partition that are fetched concurrently.
	maxPipelined = 64
	// largeScanBytes is the threshold for [Cluster.OnLargeScan].
	largeScanBytes = 32 << 20
)

// search reads the offsets that the leader's indexes cannot exclude.
func (s *stream) search() error {
	q := s.query.Query
	q.From, q.To = s.next, s.end
	if !q.Timed() && len(q.Keys) == 0 || q.To-q.From == 1 {
		return s.readRest()
	}
	for ; q.From < q.To; q.From = s.next {
		found, err := s.candidates(q)
		switch {
		case errors.Is(err, errUnsupported):
			return s.scanTimeRange()
		case errors.Is(err, kerr.OffsetOutOfRange):
			err = s.skipOutOfRange(q.From)
		case err == nil:
			s.noteGaps(unknownGaps)
			s.remoteRanges = found.Remote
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

func (s *stream) readRest() error { return s.scanUpTo(s.end) }

// OnLargeScan sets a function that receives an estimate of the bytes if many are fetched without an index. It is called
// at most once. Unlike the options, it may be set after a read, whose read-ahead can still be running.
func (c *Cluster) OnLargeScan(notify func(bytes int64)) { c.largeScan.Store(&notify) }

// scanUpTo reads all offsets before end. The first response shows roughly how many bytes that takes.
func (s *stream) scanUpTo(end int64) error {
	from := s.next
	if from >= end {
		return nil
	}
	if s.bytesPerOffset == 0 {
		if err := s.readRanges([]protocol.OffsetRange{{From: from, To: from + 1}}); err != nil {
			return err
		}
	}
	// The estimate assumes that the other partitions have similar records, and that the same share of each is read.
	share := float64(end-from) / float64(max(s.info.End-s.info.Start, 1))
	bytes := int64(share * float64(s.readAhead.offsets) * s.bytesPerOffset)
	if bytes >= largeScanBytes && s.next < end {
		if notify := s.cluster.largeScan.Swap(nil); notify != nil {
			(*notify)(bytes)
		}
	}
	return s.readRanges([]protocol.OffsetRange{{From: s.next, To: end}})
}

// readRanges reads ascending ranges, and skips the offsets between them. A size is 0 if it is unknown.
func (s *stream) readRanges(ranges []protocol.OffsetRange) error {
	for len(ranges) > 0 {
		if err := s.ctx.Err(); err != nil {
			return err
		}
		if min(ranges[0].To, s.end) <= s.next {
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
	left := s.allowance // the bytes that the remaining fetches of this call may ask for
	claimed := s.isClaimed()
	if claimed {
		left = max(min(s.fetchBytes, sharedFetchBytes/max(s.cluster.readers.Load(), 1)), minFetchBytes)
		s.fetchBytes = min(4*s.fetchBytes, maxFetchBytes)
	}
	if s.end-s.query.From == 1 {
		left = usualBatchBytes
	}
	var running sync.WaitGroup
	for i, r := range ranges[:min(len(ranges), maxPipelined)] {
		f := &rangeFetch{fetchQuery: fetchQuery{offset: max(r.From, s.next), maxBytes: r.SizeBytes,
			readEnd: s.end, committed: s.query.Committed, local: r.SizeBytes > 0 && !s.remoteRanges}}
		if r.SizeBytes <= 0 || r.SizeBytes > left {
			if i > 0 {
				break
			}
			f.maxBytes, f.mayGrow = left, claimed
			if r.SizeBytes <= 0 && s.bytesPerOffset > 0 { // a fetch cannot name the offset at which to stop
				f.maxBytes = int64(min(float64(left), minFetchBytes+s.bytesPerOffset*float64(r.To-f.offset)))
			}
		}
		left -= f.maxBytes
		fetches = append(fetches, f)
		running.Go(func() { f.fetched, f.err = s.fetchWithAborts(f.fetchQuery, r.SizeBytes > 0) })
	}
	running.Wait()
	for _, f := range fetches {
		s.allowance -= int64(len(f.RecordBatches))
	}
	if !claimed && s.allowance < 0 && !s.readAhead.reserveMore(s, -s.allowance) {
		s.advance(result{}) // waits until the stream is claimed; the batches are then fetched again
		return nil
	}
	return fetches
}

// accept passes on the batches of a response that are new and, for read_committed, not aborted.
func (s *stream) accept(f *rangeFetch) error {
	s.next = max(s.next, f.offset)
	switch {
	case errors.Is(f.err, kerr.OffsetOutOfRange):
		return s.skipOutOfRange(f.offset)
	case s.next >= s.end:
		return nil
	case f.err != nil:
		return f.err
	case len(f.RecordBatches) == 0:
		s.skipConfirmedGap()
		return nil
	}
	r := result{batches: f.RecordBatches[:0], next: s.next}
	aborted := NewAbortFilter(f.AbortedTransactions)
	first, end := f.offset, int64(0) // the batches so far cover the offsets [first, end)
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
		first, end = min(first, b.Header.BaseOffset), b.Header.NextOffset()
		f.wholeBytes += int64(len(b.Bytes))
		if listed := aborted.Aborted(&b.Header); s.acceptBatch(r.next, &b.Header) && !(listed && f.committed) {
			isAborted, err := s.isAborted(&b.Header, listed, f.RecordBatches[f.wholeBytes:])
			if err != nil {
				return err
			}
			r.batches = append(r.batches, b.Bytes...) // in place
			if isAborted {
				r.aborted = append(r.aborted, b.Header.BaseOffset)
			}
		}
		r.next = max(r.next, end)
	}
	if end <= f.offset {
		return errors.New("the broker returns only earlier offsets")
	}
	s.bytesPerOffset = float64(f.wholeBytes) / float64(end-first)
	s.advance(r)
	return nil
}

// acceptBatch reports whether a batch is new and belongs to the pass, which has reached the offset next.
func (s *stream) acceptBatch(next int64, h *record.Header) bool {
	if h.NextOffset() <= max(next, s.batchEnd) || next >= s.end {
		return false
	}
	s.noteGaps(gapsAt(next, h))
	if h.Count >= 0 && h.BaseOffset >= s.end {
		return false
	}
	s.batchEnd = h.NextOffset()
	return true
}

// skipCorrupt reports the batch at s.next and moves past it. If its header is doubtful, it skips only one offset, and
// the broker's index decides where the next batch begins.
func (s *stream) skipCorrupt(b batchlog.Batch, cause error) error {
	cause = fmt.Errorf("%w: %w", cause, kerr.CorruptMessage)
	if len(b.Bytes) == 0 {
		return cause
	}
	r := result{next: s.next + 1, omission: &omission{s.target().OmitCorrupt(), cause}}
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

// DeletedError says that the offsets [From, To) were deleted before they were read.
type DeletedError struct{ From, To int64 }

func (e *DeletedError) Error() string {
	return fmt.Sprintf("offsets %d to %d were deleted during the search, by retention or DeleteRecords", e.From, e.To-1)
}

// skipDeleted moves the stream to the log start offset if it is before it.
func (s *stream) skipDeleted(start int64) {
	if start = min(start, s.end); start > s.next {
		cause := &DeletedError{s.next, start}
		x := s.target().OmitOffsets(target.Gap, s.next, start, "%v", cause)
		s.advance(result{next: start, omission: &omission{x, cause}})
	}
}
