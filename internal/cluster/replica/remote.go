package replica

import (
	"context"
	"errors"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
)

// Read, ReadToEnd and ListOffset hold the partition's lock, so they return commitlog.ErrRemote instead of waiting for
// object storage. Their callers continue here, on a goroutine that may wait. Each call takes its bounds under the lock,
// reads without it, and then checks that the leader epoch is still the same.

// RemoteRecords are batches in memory.
type RemoteRecords struct {
	Batches []byte
	// FirstBatchIncomplete and AbortedTxns are as in commitlog.Slice.
	FirstBatchIncomplete bool
	AbortedTxns          []index.AbortedTxn
}

// boundsFunc returns the log that may serve a caller, and the offset below which the caller may see records. It runs
// under mu.
type boundsFunc func() (log *commitlog.Log, upTo int64, err error)

// TierSettings returns the current settings of the partition's broker.
func (p *Partition) TierSettings() TierSettings { return p.readers.settings() }

// RemoteThrottled reports whether the broker's remote fetch quota is exceeded (KIP-956).
func (p *Partition) RemoteThrottled() bool { return p.readers.throttled() }

// ReadRemote completes a consumer's Read from remote storage. The optional onStart callback runs once a reader slot is
// free. If ctx ends first, the download continues, so that a later call makes progress.
//
// Errors: those of Read, ErrReadersBusy, ErrRemoteTimeout, segment.ErrRemoteFailed.
func (p *Partition) ReadRemote(ctx context.Context, r ReadRequest, onStart func()) (RemoteRecords, error) {
	o := commitlog.ReadOptions{MaxBytes: r.MaxBytes, MinOneBatch: r.MinOneBatch, Isolation: r.Isolation}
	return p.readRemote(ctx, r.Offset, o, func() (*commitlog.Log, int64, error) {
		log, err := p.logFor(r.Replica, r.LeaderEpoch, r.AnyReplica)
		if err != nil {
			return nil, 0, err
		}
		hw := p.hw.Load()
		return log, consumerBound(hw, log.LastStableOffset(hw), r.Isolation), nil
	}, onStart)
}

// ReadToEndRemote completes a ReadToEnd from remote storage.
//
// Errors: as ReadRemote.
func (p *Partition) ReadToEndRemote(ctx context.Context, offset int64, maxBytes int) (RemoteRecords, error) {
	o := commitlog.ReadOptions{MaxBytes: maxBytes, MinOneBatch: true}
	return p.readRemote(ctx, offset, o, func() (*commitlog.Log, int64, error) {
		log, err := p.anyLog(NoEpoch)
		if err != nil {
			return nil, 0, err
		}
		return log, log.EndOffset(), nil
	}, nil)
}

func (p *Partition) readRemote(ctx context.Context, offset int64, o commitlog.ReadOptions, b boundsFunc, onStart func(),
) (RemoteRecords, error) {
	var out RemoteRecords
	err := p.runRemote(ctx, b, func(tiers commitlog.TieredLog, upTo int64) error {
		if onStart != nil {
			onStart()
		}
		o.UpTo = upTo
		slice, err := tiers.Read(offset, o)
		if err != nil {
			return err
		}
		defer slice.Release()
		out = RemoteRecords{FirstBatchIncomplete: slice.FirstBatchIncomplete, AbortedTxns: slice.AbortedTxns}
		out.Batches, err = slice.Bytes()
		return err
	})
	if err != nil {
		return RemoteRecords{}, err
	}
	p.readers.countRead(len(out.Batches))
	return out, nil
}

// ListOffsetRemote completes a ListOffset from remote storage.
//
// Errors: those of ListOffset, ErrReadersBusy, ErrRemoteTimeout, segment.ErrRemoteFailed.
func (p *Partition) ListOffsetRemote(ctx context.Context, q OffsetQuery) (commitlog.TimestampOffset, error) {
	p.readers.counts.Lookups.Add(1)
	var found commitlog.TimestampOffset
	var ok, lags bool
	err := p.runRemote(ctx, func() (*commitlog.Log, int64, error) {
		log, upTo, hw, err := p.offsetBounds(q)
		lags = lags || err == nil && p.lagsBehindEpoch(q.Replica, hw)
		return log, upTo, err
	}, func(tiers commitlog.TieredLog, upTo int64) (err error) {
		if q.Timestamp == MaxTimestamp {
			found, ok, err = tiers.MaxTimestamp(upTo)
		} else {
			found, ok, err = tiers.OffsetForTime(q.Timestamp, upTo, q.Trace)
		}
		return err
	})
	if err != nil {
		return noOffset, err
	}
	if log, offline := p.Log(); offline == nil && q.awaitsRepair(log, found, ok) {
		return noOffset, ErrAwaitingRepair
	}
	return orNoOffset(found, ok, lags)
}

// runRemote calls the read function in one of the broker's reader slots, without holding the partition's lock.
func (p *Partition) runRemote(ctx context.Context, b boundsFunc, read func(commitlog.TieredLog, int64) error) error {
	err := p.readers.run(ctx, func(ctx context.Context) error {
		for {
			log, upTo, epoch, err := p.takeBounds(b)
			if err != nil {
				return err
			}
			start := log.StartOffset()
			failure := read(log.TieredLog(ctx), upTo)
			switch _, _, now, err := p.takeBounds(b); {
			case err != nil:
				return err
			case now != epoch: // the records may no longer belong to the log
				return ErrNotLeader
			case errors.Is(failure, segment.ErrRemoteFailed) && log.StartOffset() > start && ctx.Err() == nil:
				continue // retention may have deleted the object in the meantime
			}
			return failure
		}
	})
	p.readers.noteFailure(p, err)
	return err
}

func (p *Partition) takeBounds(b boundsFunc) (log *commitlog.Log, upTo int64, leaderEpoch int32, err error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, upTo, err = b()
	return log, upTo, p.state.LeaderEpoch, err
}
