package logsearch

import (
	"context"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// EarliestCompleteEnd returns the earliest time at which a range can end and still have a record for each of its keys.
// The cleaner has seen the offsets below cleanedTo, and any of those records may have replaced an older one. The result
// is 0 if there are none.
func EarliestCompleteEnd(ctx context.Context, log *commitlog.Reader, cleanedTo int64) (ms int64, _ error) {
	// The last records usually have the largest timestamp, which lets the indexes skip the others.
	const lastOffsets = 64
	end := min(cleanedTo, log.EndOffset())
	for _, offsets := range []filter.Filter{filter.Offsets(end-lastOffsets, end), filter.Offsets(0, end-lastOffsets)} {
		s := Search{Filter: offsets}
		s.Earliest = ms
		s.SkipMarkers = true
		err := s.Run(ctx, log, func(_ *commitlog.Batch, r *record.Record) bool {
			ms = max(ms, r.Timestamp+1)
			return true
		})
		if err != nil {
			return 0, err
		}
	}
	return ms, nil
}
