package copytopic

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
)

// gapConfirmations is the number of further fetches that must be empty, because a busy broker may also respond
// without records.
const gapConfirmations = 3

// emptyResponse is an [errEmptyFetch] from a broker that has neither throttled nor redirected the client.
type emptyResponse struct {
	readable int64 // the high watermark, or the last stable offset with read_committed
}

func (emptyResponse) Error() string { return errEmptyFetch.Error() }
func (emptyResponse) Unwrap() error { return errEmptyFetch }

// fetchUnlessGap is like fetch, but returns neither batches nor an error if the range is an offset gap at the end of
// the leader's local log. Compaction or a power loss can leave such a gap.
func (t *topic) fetchUnlessGap(ctx context.Context, partition int32, r offsetRange, readCommitted bool,
) ([]fetchedBatch, error) {
	for range 1 + gapConfirmations {
		batches, err := t.fetch(ctx, partition, r.start, readCommitted)
		var empty emptyResponse
		if !errors.As(err, &empty) || empty.readable < r.end ||
			!t.mayBeGap(ctx, partition, offsetRange{start: r.start, end: empty.readable}) {
			return batches, err
		}
	}
	return nil, nil
}

// mayBeGap reports whether the leader can read a range without object storage, and does not have the record with the
// largest timestamp in it.
func (t *topic) mayBeGap(ctx context.Context, partition int32, r offsetRange) bool {
	// The errors may concern other partitions, so only the results count.
	starts, _ := t.admin().ListLocalLogStartOffsets(ctx, t.name)
	start, found := starts.Lookup(t.name, partition)
	beforeTiering := errors.Is(start.Err, kerr.UnsupportedVersion)
	if !found || !beforeTiering && (start.Err != nil || start.Offset > r.start) {
		return false
	}
	largest, _ := t.admin().ListMaxTimestampOffsets(ctx, t.name)
	newest, found := largest.Lookup(t.name, partition)
	if !found || newest.Err != nil { // old brokers do not have this lookup
		return found && !kerr.IsRetriable(newest.Err)
	}
	return newest.Timestamp < 0 || newest.Offset < r.start || newest.Offset >= r.end
}
