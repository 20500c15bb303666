package logsearch

import (
	"context"

	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// Unread is the state of a search for the first record that a group has not read. Its timestamp gives the lag
// in seconds.
type Unread struct {
	Offset    int64 // the record's offset if Found is set; otherwise where to resume the search
	Found     bool
	Timestamp int64 // -1 unless Found is set
}

// headerPrecisionMs is the largest timestamp spread at which a batch's base timestamp is used instead of decoding it.
const headerPrecisionMs = 1000

// NextUnread returns the first record in [from, end) that a consumer gets. If there is none, the offset is at least
// end. After an error, the offset is where the search stopped.
//
// It skips markers and aborted records: a consumer that has read everything often commits the offset of a marker, and
// its lag in seconds would grow forever.
func NextUnread(ctx context.Context, log *commitlog.Reader, from, end int64, m record.Memory) (Unread, error) {
	for b, err := range log.Batches(ctx, commitlog.Span{From: from, To: end, Isolation: commitlog.ReadCommitted}) {
		switch {
		case err != nil:
			return notFound(from), err
		case b.IsControl() || b.Count == 0 || b.Aborted:
		case b.TimestampType() == record.LogAppendTime:
			return Unread{max(from, b.BaseOffset), true, b.MaxTimestamp}, nil
		case b.Count > 0 && !b.HasDeleteHorizon() && b.MaxTimestamp-b.BaseTimestamp <= headerPrecisionMs:
			return Unread{max(from, b.BaseOffset), true, b.BaseTimestamp}, nil
		default:
			for r, err := range b.Records(record.IterOptions{SkipKV: true, Memory: m}) {
				if err != nil {
					return notFound(from), err
				}
				return Unread{r.Offset, true, r.Timestamp}, nil
			}
		}
		from = b.NextOffset()
	}
	return notFound(max(from, end)), nil
}

func notFound(offset int64) Unread { return Unread{Offset: offset, Timestamp: record.NoTimestamp} }
