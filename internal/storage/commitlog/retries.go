package commitlog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

const (
	// RetrySearchBytes limits how much of the log one append may read to recognize a retried batch.
	RetrySearchBytes = 256 << 20
	// retryReadBytes is the size of one read of that search, and the least that each of its steps is charged.
	retryReadBytes = 64 << 10
)

// recognizeRetry sets Duplicate in its result if the producer has written the batch before. As in Kafka, the append
// time is then the largest timestamp of the stored batch, even on CreateTime topics. The caller holds mu.
func (l *Log) recognizeRetry(b producerstate.Batch, nowMs int64) (info AppendInfo, err error) {
	info = l.failedInfo()
	if stored, ok := l.writer.producers.Duplicate(b); ok {
		info.Duplicate = true
		info.BaseOffset = stored.BaseOffset()
		info.LastOffset = stored.LastOffset
		info.LogAppendTime = stored.Timestamp
		return info, nil
	}
	maxOffset, removed, err := l.writer.producers.Removed(b, nowMs)
	if removed {
		info.Duplicate = true
		info.LastOffset = maxOffset
	}
	return info, err
}

// AppendSearching calls tryAppend, which wraps [Log.AppendAsLeader] in the caller's locks. While that asks for a
// search, it searches the log without a lock and calls tryAppend again. After about maxBytes, it returns the
// *producerstate.SearchNeededError, and the producer's next retry continues the search.
func (l *Log) AppendSearching(maxBytes int64, tryAppend func() (AppendInfo, error)) (AppendInfo, error) {
	for {
		info, err := tryAppend()
		asked, ok := errors.AsType[*producerstate.SearchNeededError](err)
		switch {
		case ok && maxBytes <= 0 && info.Duplicate:
			return info, nil // the rest of the search could only add the offset
		case !ok || maxBytes <= 0:
			return info, err
		}
		s := retrySearch{log: l, view: l.view.Load(), asked: asked, Search: asked.Search, budget: maxBytes}
		if err := s.run(); err != nil {
			// The cause is not wrapped, because the producer would take it for a fault of its own batch.
			return l.failedInfo(), fmt.Errorf("%w: %s", asked, err.Error())
		}
		maxBytes = s.budget
	}
}

// retrySearch finds the last data batch of a producer in a range of offsets.
type retrySearch struct {
	producerstate.Search
	log    *Log
	view   *logView // the progress is discarded if its batches change
	asked  *producerstate.SearchNeededError
	budget int64                      // bytes that may still be read
	found  *producerstate.StoredBatch // the result, or nil
}

// run searches until it is done or the budget is spent, and records the progress. Batches can only be read forward, so
// it reads ranges that double in length, starting at the end.
func (s *retrySearch) run() (err error) {
	l := s.log
	for length := int64(1); err == nil && s.From < s.To && s.budget > 0; length = min(2*length, s.To) {
		s.budget -= retryReadBytes
		err = s.step(length)
	}
	if isDeleted(err) {
		err = nil // the next run sees the new start offset
	}
	if l.outdated(s.view, err) {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil && l.view.Load().generation == s.view.generation {
		l.writer.producers.RecordSearch(s.asked, s.Search, s.found)
	}
	return err
}

func isDeleted(err error) bool {
	return errors.Is(err, ErrRemote) || errors.As(err, new(*OffsetOutOfRangeError))
}

// step searches up to length offsets in one segment.
func (s *retrySearch) step(length int64) error {
	if s.useSnapshot() {
		return nil
	}
	start := max(s.log.StartOffset(), s.view.segments[0].BaseOffset())
	if s.To <= start {
		s.Missing += s.To - s.From // the remaining offsets have left the local log
		s.To = s.From
		return nil
	}
	return s.scan(max(s.To-length, s.From, start, s.view.segments[s.view.floor(s.To-1)].BaseOffset()))
}

// useSnapshot ends the search if it has reached the start of a segment with a snapshot, which names the producer's last
// batch before it. The snapshots of a compacted or corrupt log may have been built without that batch.
func (s *retrySearch) useSnapshot() bool {
	if s.To <= s.log.StartOffset() || !startsAt(s.view.segments, s.To) || s.log.Config().CleanupPolicy.Compact() ||
		slices.ContainsFunc(s.view.segments, (*segment.Segment).Corrupt) {
		return false
	}
	entries, ok := s.log.readSnapshot(s.To)
	if !ok {
		return false
	}
	for _, e := range entries {
		if e.ProducerID != s.asked.ProducerID || e.ProducerEpoch != s.asked.Epoch {
			continue
		}
		if last, _ := e.LastBatch(); last.LastOffset >= s.From {
			s.found = &last
		}
	}
	s.To = s.From
	return true
}

// scan searches the offsets [from, s.To), and lowers s.To to the end of what remains to be searched.
//
// If the budget runs out first, it changes nothing but the budget. It reads at least one batch, so that every run makes
// progress.
func (s *retrySearch) scan(from int64) error {
	result := scanResult{remainingTo: from, missing: s.To - from}
	for at := from; at < s.To; {
		span := Span{From: at, To: s.To, ReadAhead: retryReadBytes}
		resume := s.To
		for b, err := range s.log.Batches(context.Background(), span) {
			if err != nil {
				if resume = s.log.AfterCorruption(at); resume == at {
					return err
				}
				break
			}
			if s.budget <= 0 && at > from {
				return nil
			}
			s.budget -= int64(b.SizeBytes)
			at = min(b.NextOffset(), s.To)
			result = s.withBatch(result, &b.Header, from)
		}
		at = resume
	}
	s.found = result.found
	s.To = result.remainingTo
	s.Missing += result.missing
	return nil
}

// scanResult is the result of a scan if its range has no further batch.
type scanResult struct {
	found       *producerstate.StoredBatch // the producer's last batch, unless that has another epoch
	remainingTo int64                      // the end of what remains to be searched
	missing     int64                      // the offsets that no batch covers, after the producer's last batch
}

// withBatch returns the result of a scan that began at the offset from, after its next batch.
func (s *retrySearch) withBatch(r scanResult, h *record.Header, from int64) scanResult {
	end := min(h.NextOffset(), s.To)
	if h.ProducerID != s.asked.ProducerID || h.IsControl() {
		r.missing -= end - max(h.BaseOffset, from)
		r.remainingTo = max(min(r.remainingTo, h.BaseOffset), s.From) // the first batch may begin before from
		return r
	}
	// This is the producer's last batch so far, so nothing before it needs to be searched.
	r = scanResult{remainingTo: s.From, missing: s.To - end}
	if h.ProducerEpoch == s.asked.Epoch {
		r.found = &producerstate.StoredBatch{LastSequence: h.LastSequence(), LastOffset: h.LastOffset,
			OffsetDelta: int32(h.LastOffset - h.BaseOffset), Timestamp: h.MaxTimestamp}
	}
	return r
}
