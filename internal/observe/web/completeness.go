package web

import (
	"context"
	"errors"
	"fmt"
	"time"

	recordfilter "tidemark/internal/storage/search/filter"
	"tidemark/internal/storage/search/logsearch"
)

const compactionCheckTime = 5 * time.Second

// awaitStable waits for the transactions below the end of a cursor. It reports whether the cursor can advance.
func (r *recordReader) awaitStable(p Partition, cursor partitionCursor) bool {
	err := r.wait.Until(func() (bool, error) { return p.StableOffset() >= cursor.End, nil })
	return !errors.Is(err, context.Canceled) && p.StableOffset() > cursor.Next
}

// checkCompaction notes in the result if compaction may have replaced records of the time range by others outside it.
func (r *recordReader) checkCompaction(ctx context.Context, p Partition) error {
	searched := r.newSearch(p.Log.StartOffset(), p.HighWatermark).Filter
	if !searched.Timed() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), compactionCheckTime)
	defer cancel()
	found, err := compactionUsage(ctx, p, searched)
	if err != nil {
		return fmt.Errorf("cannot tell whether compaction has passed the time range: %w", err)
	}
	r.result.Usage.add(found)
	return nil
}

// compactionUsage returns nil if the range is complete.
func compactionUsage(ctx context.Context, p Partition, searched recordfilter.Filter) (*usage, error) {
	cleanedTo, err := p.CleanedTo()
	if err != nil {
		return nil, err
	}
	compaction := logsearch.ReplicaCompaction(cleanedTo, p.Log.Config().CleanupPolicy.Compact(), true)
	verdict, earliestEndMs, err := compaction.CheckLog(ctx, p.Log, searched, p.HighWatermark)
	switch {
	case verdict.PassedTo > 0:
		return &usage{EarliestEndMs: earliestEndMs}, err
	case verdict.Backfill > 0:
		return &usage{Flags: backfilled}, err
	}
	return nil, err
}

// compactedRemark explains why compaction may have removed keys from a time range, or returns "".
func (v *view) compactedRemark(u *usage) string {
	switch {
	case u == nil:
	case u.EarliestEndMs != 0:
		return "Compaction has passed the end of the time range, so records whose keys were written again later are " +
			"missing. The earliest time that can be answered is " + v.formatUnambiguous(u.EarliestEndMs, toFraction) + "."
	case u.Flags&backfilled != 0:
		return "Compaction may have removed records whose keys were written again with a timestamp before the time " +
			"range. To see those keys, start the range earlier."
	}
	return ""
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
