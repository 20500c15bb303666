package web

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"tidemark/internal/storage/search/logsearch"
)

const compactionCheckTime = 5 * time.Second

// awaitStable waits for the transactions below the end of a cursor. It reports whether the cursor can advance.
func (r *recordReader) awaitStable(p Partition, cursor partitionCursor) bool {
	err := r.wait.Until(func() (bool, error) { return p.StableOffset() >= cursor.End, nil })
	return !errors.Is(err, context.Canceled) && p.StableOffset() > cursor.Next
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
	if ms > 0 {
		r.result.Usage.add(&usage{EarliestEndMs: ms})
	}
	return nil
}

func (r *recordReader) earliestCompleteEnd(ctx context.Context, p Partition) (int64, error) {
	cleanedTo, err := p.CleanedTo()
	if err != nil {
		return 0, err
	}
	compaction := logsearch.ReplicaCompaction(cleanedTo, p.Log.Config().CleanupPolicy.Compact(), true)
	searched := r.newSearch(p.Log.StartOffset(), p.HighWatermark).Filter
	return compaction.EarliestCompleteEnd(ctx, p.Log, searched, p.HighWatermark)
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
