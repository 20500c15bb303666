package web

import (
	"context"
	"fmt"
	"math"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/logsearch"
)

const (
	transactionPollInterval = 50 * time.Millisecond
	compactionCheckTime     = 5 * time.Second
)

// transactionWait limits how long one step waits for open transactions, in all partitions together.
type transactionWait struct {
	limit    time.Duration
	canceled <-chan struct{}
	waited   time.Duration
}

// untilStable waits for the transactions below the end of a cursor. It reports whether the cursor can advance.
func (w *transactionWait) untilStable(p Partition, cursor partitionCursor) bool {
	for p.StableOffset() < cursor.End && w.waited < w.limit {
		select {
		case <-w.canceled:
			return false
		case <-time.After(transactionPollInterval):
			w.waited += transactionPollInterval
		}
	}
	return p.StableOffset() > cursor.Next
}

// checkCompaction notes in the result if compaction has passed the end of the time range. Later records may then have
// replaced some in the range.
func (r *recordReader) checkCompaction(ctx context.Context, p Partition) error {
	if r.Span == nil || r.Span.Latest == math.MaxInt64 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), compactionCheckTime)
	defer cancel()
	ms, err := r.earliestCompleteEnd(ctx, p)
	if err != nil {
		return fmt.Errorf("cannot tell whether compaction has passed the time range: %w", err)
	}
	if r.Span.Latest+1 < ms {
		r.result.Usage.add(&usage{EarliestEndMs: ms})
	}
	return nil
}

// earliestCompleteEnd relies on the cleaner's position. A replica that has never been cleaned may still be the copy of
// a compacted log, so there a gap in the offsets counts as evidence, as in "log cat".
func (r *recordReader) earliestCompleteEnd(ctx context.Context, p Partition) (int64, error) {
	cleanedTo, err := p.CleanedTo()
	switch {
	case err != nil || cleanedTo == 0 && !p.Log.Config().CleanupPolicy.Compact():
		return 0, err
	case cleanedTo > 0:
		return logsearch.EarliestCompleteEnd(ctx, p.Log, cleanedTo)
	}
	ms, err := logsearch.EarliestCompleteEnd(ctx, p.Log, p.HighWatermark)
	if err != nil || r.Span.Latest+1 >= ms {
		return 0, err
	}
	first, _ := r.offsetRange(ctx, p)
	next := max(first-1, p.Log.StartOffset()) // the first records of the range may be gone
	for b, err := range p.Log.Batches(ctx, commitlog.Span{From: next, To: p.HighWatermark, SkipDeleted: true}) {
		if err != nil {
			return 0, err
		}
		if b.Count >= 0 && (b.BaseOffset > next || b.Count <= b.LastOffsetDelta()) {
			return ms, nil
		}
		next = b.NextOffset()
	}
	return 0, nil
}

// compactedRemark explains that compaction has passed the end of a time range, or returns "".
func (v *view) compactedRemark(u *usage) string {
	if u == nil || u.EarliestEndMs == 0 {
		return ""
	}
	return "Compaction has passed the end of the time range, so records whose keys were written again later are " +
		"missing. The earliest time that can be answered is " + v.formatUnambiguous(u.EarliestEndMs, toFraction) + "."
}

// deletedStartRemark explains that a time range begins before the oldest remaining record, or returns "".
func (v *view) deletedStartRemark(u *usage) string {
	const text = "Retention or DeleteRecords may have removed the start of the time range: "
	switch {
	case u == nil || u.Flags&deletedStart == 0:
		return ""
	case u.OldestMs == 0:
		return text + "at least one partition has no records left."
	}
	return text + "in at least one partition, the oldest remaining record is from " +
		v.formatUnambiguous(u.OldestMs, toFraction) + "."
}
