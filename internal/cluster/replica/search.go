package replica

import (
	"context"
	"fmt"
	"math"

	"tidemark/internal/base/await"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/logsearch"
)

// RangeQuery is a consumer's request for the offset ranges that may match a search.
type RangeQuery struct {
	commitlog.CandidateQuery
	LeaderEpoch int32 // the caller's leader epoch; NoEpoch skips the check
	// Scan, if set, narrows the ranges of a segment without a key index. MaxSegments must then be 1.
	Scan *logsearch.KeyScan
}

// RangeResult is the response to a RangeQuery. Its ranges are below the high watermark.
type RangeResult struct {
	commitlog.Candidates
	LogStartOffset, HighWatermark int64

	scannedBytes int64 // read by RangeQuery.Scan; they count against the remote fetch quota
}

// FindRanges searches the local log.
//
// Errors: those of Read. After commitlog.ErrRemote, the log start offset and the high watermark in the result are
// valid, and the caller continues with [Partition.FindRangesRemote].
func (p *Partition) FindRanges(q RangeQuery) (found RangeResult, err error) {
	var hw int64
	err = p.readUnlocked(func() (*commitlog.Log, error) {
		found = RangeResult{}
		hw = p.hw.Load()
		return p.logToSearch(q)
	}, func(log *commitlog.Log) (err error) {
		found, err = p.findRanges(log, log, q, hw)
		return err
	})
	return found, err
}

// FindRangesRemote is like FindRanges, but waits for object storage and for the broker's remote fetch quota.
//
// Errors: those of ReadRemote.
func (p *Partition) FindRangesRemote(ctx context.Context, q RangeQuery) (found RangeResult, err error) {
	for p.RemoteThrottled() {
		if !await.Sleep(ctx, p.TierSettings().FetchWait) || p.readers.ctx.Err() != nil {
			return found, ErrRemoteTimeout
		}
	}
	var hw int64
	err = p.runRemote(ctx, &p.readers.reads, func() (*commitlog.Log, error) {
		hw = p.hw.Load()
		return p.logToSearch(q)
	}, func(log *commitlog.Log, tiers commitlog.TieredLog) (err error) {
		found, err = p.findRanges(log, tiers, q, hw)
		return err
	})
	if err != nil {
		return RangeResult{}, err
	}
	p.readers.countRead(int(found.Stats.BytesRead + found.scannedBytes))
	return found, nil
}

// logToSearch requires that the caller holds mu.
func (p *Partition) logToSearch(q RangeQuery) (*commitlog.Log, error) {
	if p.withdrawn.Load() {
		return nil, ErrNotLeader
	}
	return p.logFor(Consumer, q.LeaderEpoch, false)
}

// searchable is a log with or without its remote segments.
type searchable interface {
	Candidates(commitlog.CandidateQuery) (commitlog.Candidates, error)
	Read(int64, commitlog.ReadOptions) (commitlog.Slice, error)
}

func (p *Partition) findRanges(log *commitlog.Log, source searchable, q RangeQuery, hw int64) (found RangeResult,
	err error) {
	end := min(q.To, hw)
	found.Next = q.From
	found.HighWatermark = hw
	q.To = end
	if q.From < end && q.From >= log.StartOffset() {
		found.Candidates, err = source.Candidates(withoutUncommittedKeys(log, q.CandidateQuery, hw))
	}
	switch {
	case len(found.Ranges) == 0:
	case q.Scan != nil && found.Stats.KeyIndexes == 0:
		before := q.Scan.Bytes
		found.Candidates, err = q.Scan.Narrow(p.pooledReads(source), q.Filter, found.Candidates)
		found.scannedBytes = q.Scan.Bytes - before
	case len(q.Keys) == 0 && !q.Timed() && isGap(source, found.Ranges[0]):
		found.Ranges = found.Ranges[1:]
	}
	// This check comes after the search, which silently skips the offsets that retention deletes meanwhile.
	if found.LogStartOffset = log.StartOffset(); q.From < found.LogStartOffset {
		return found, &commitlog.OffsetOutOfRangeError{Requested: q.From, Start: found.LogStartOffset, End: hw}
	}
	if err != nil {
		return found, err
	}
	// An index that was built from corrupt batches may exclude records that a repair will restore.
	if c, pending := log.PendingRepair(q.From); pending && max(c.From, q.From) < found.Next {
		if !log.HasPeers() { // only an operator can end the wait, so the client should not retry
			return found, fmt.Errorf("%w: %w", commitlog.ErrCorruptMessage, c.Err)
		}
		return found, ErrAwaitingRepair
	}
	if n := len(found.Ranges); n > 0 && found.Ranges[n-1].To == end && hw < log.EndOffset() {
		clipSize(log, &found.Ranges[n-1])
	}
	found.Done = found.Next >= end
	return found, nil
}

// pooledReads gives a scan the disk limits and the read-ahead of a fetch.
func (p *Partition) pooledReads(log searchable) logsearch.ReadFunc {
	return func(offset int64, o commitlog.ReadOptions) (commitlog.Slice, error) {
		o.Pool = p.pool
		o.Streams = p.streams
		o.ReadAheadBytes = new(ReadRequest).readAheadBytes()
		return log.Read(offset, o)
	}
}

// isGap reports whether a range begins after the last batch of its segment. A client cannot tell that from an empty
// fetch response.
func isGap(log searchable, r commitlog.Stretch) bool {
	if r.From == r.Segment {
		return false
	}
	slice, err := log.Read(r.From, commitlog.ReadOptions{MaxBytes: 1, UpTo: math.MaxInt64, SizeOnly: true})
	defer slice.Release()
	return err == nil && (slice.SegmentBase < 0 || slice.SegmentBase >= r.To)
}

// withoutUncommittedKeys keeps a query from using the key index of a segment that continues past the high watermark.
// A block can hold records on both sides, so its presence in the result would reveal an uncommitted key.
func withoutUncommittedKeys(log *commitlog.Log, q commitlog.CandidateQuery, hw int64) commitlog.CandidateQuery {
	if len(q.Keys) == 0 || hw >= log.ActiveBaseOffset() { // the active segment has no key index
		return q
	}
	if base := log.SegmentBaseAt(hw); q.From < base {
		q.To = min(q.To, base)
	} else {
		q.Keys = nil
	}
	return q
}

// clipSize removes the batches after the offsets of a local range from its size, because they may be uncommitted. It
// leaves errors to the fetch of the range.
func clipSize(log *commitlog.Log, r *commitlog.Stretch) {
	slice, err := log.Read(r.From, commitlog.ReadOptions{MaxBytes: math.MaxInt32, UpTo: r.To, SizeOnly: true})
	if err == nil {
		r.End = r.Pos + int64(slice.SizeBytes)
		slice.Release()
	}
}
