package replica

import (
	"context"
	"math"

	"tidemark/internal/base/await"
	"tidemark/internal/storage/commitlog"
)

// RangeQuery is a consumer's request for the offset ranges that may match a search.
type RangeQuery struct {
	commitlog.CandidateQuery
	LeaderEpoch int32 // the caller's leader epoch; NoEpoch skips the check
}

// RangeResult is the response to a RangeQuery. Its ranges are below the high watermark.
type RangeResult struct {
	commitlog.Candidates
	LogStartOffset, HighWatermark int64
}

// FindRanges searches the indexes of the local log.
//
// Errors: those of Read. After commitlog.ErrRemote, the log start offset and the high watermark in the result are
// valid, and the caller continues with [Partition.FindRangesRemote].
func (p *Partition) FindRanges(q RangeQuery) (found RangeResult, err error) {
	var hw int64
	err = p.readUnlocked(func() (*commitlog.Log, error) {
		found, hw = RangeResult{}, p.hw.Load()
		return p.logToSearch(q)
	}, func(log *commitlog.Log) (err error) {
		found, err = findRanges(log, log.Candidates, q.CandidateQuery, hw)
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
	err = p.runRemote(ctx, func() (*commitlog.Log, error) {
		hw = p.hw.Load()
		return p.logToSearch(q)
	}, func(log *commitlog.Log, tiers commitlog.TieredLog) (err error) {
		found, err = findRanges(log, tiers.Candidates, q.CandidateQuery, hw)
		return err
	})
	if err != nil {
		return RangeResult{}, err
	}
	p.readers.countRead(int(found.Stats.BytesRead))
	return found, nil
}

// logToSearch requires that the caller holds mu.
func (p *Partition) logToSearch(q RangeQuery) (*commitlog.Log, error) {
	if p.withdrawn.Load() {
		return nil, ErrNotLeader
	}
	return p.logFor(Consumer, q.LeaderEpoch, false)
}

func findRanges(log *commitlog.Log, search func(commitlog.CandidateQuery) (commitlog.Candidates, error),
	q commitlog.CandidateQuery, hw int64) (found RangeResult, err error) {
	end := min(q.To, hw)
	found.Next, found.HighWatermark = q.From, hw
	if q.To = end; q.From < end && q.From >= log.StartOffset() {
		found.Candidates, err = search(withoutUncommittedKeys(log, q, hw))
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
		return found, ErrAwaitingRepair
	}
	if n := len(found.Ranges); n > 0 && found.Ranges[n-1].To == end && hw < log.EndOffset() {
		clipSize(log, &found.Ranges[n-1])
	}
	found.Done = found.Next >= end
	return found, nil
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
