package replica

import (
	"errors"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/record"
)

// AppendOptions describe an append on the leader.
type AppendOptions struct {
	Origin commitlog.Origin
	// AllInSync rejects the append when fewer replicas are in sync than min.insync.replicas (acks=all).
	AllInSync bool
	// LeaderEpoch is the leader epoch that the caller knows. NoEpoch skips the check.
	LeaderEpoch int32
	// Verification allows a transactional batch to begin a transaction in the partition; see
	// [Partition.BeginVerification].
	Verification *Verification
	// TransactionVersion is the version of the transaction that a marker ends.
	TransactionVersion int16
	// Ends, if not nil, rejects a marker unless the producer's open transaction is still exactly this one.
	Ends *OpenTxn
	// Notifications, if not nil, receives the wake-ups of the append. The caller must send them.
	Notifications *Notifications
}

var notAppended = commitlog.AppendInfo{BaseOffset: -1, LastOffset: -1, LogAppendTime: -1, LogStartOffset: -1}

// Append appends one magic-2 batch, which is rewritten in place, to the leader's log and moves the high watermark.
// For acks=all, the caller then waits for [Partition.Replicated]. For acks=1, it waits for [Partition.Acknowledge].
//
// Errors: ErrNotLeader, ErrFencedLeaderEpoch, ErrUnknownLeaderEpoch, ErrNotEnoughReplicas, *logdir.OfflineError,
// ErrBehindTier, and those of commitlog.Log.AppendAsLeader.
func (p *Partition) Append(batch []byte, o AppendOptions) (commitlog.AppendInfo, error) {
	if p.withdrawn.Load() {
		return notAppended, ErrNotLeader
	}
	if err := p.checkTier(o); err != nil {
		return notAppended, err
	}
	var header [record.HeaderSize]byte // saved for a retry, because an append rewrites the header
	copy(header[:], batch)
	retry := func() (commitlog.AppendInfo, error) {
		copy(batch, header[:])
		return p.appendLocked(batch, o)
	}
	info, err := p.appendLocked(batch, o)
	if errors.Is(err, commitlog.ErrDiskFull) && p.dirs != nil && p.dirs.MakeRoom(len(batch)) {
		info, err = retry()
	}
	if _, needsSearch := errors.AsType[*producerstate.SearchNeededError](err); needsSearch {
		if log, offline := p.Log(); offline == nil {
			info, err = log.AppendSearching(commitlog.RetrySearchBytes, retry)
		}
	}
	if err == nil && !info.Duplicate {
		wake := logEndWatchers // such as the parked fetches of followers
		if p.advanceHighWatermark() {
			wake = allWatchers
		}
		o.Notifications.add(p, wake)
	}
	if err != nil {
		p.noteFullDisk(err)
		p.markDirty() // the batch may have been appended despite the error
	}
	return info, err
}

// appendLocked makes one attempt to append. It holds mu for reading, so that the role cannot change meanwhile.
func (p *Partition) appendLocked(batch []byte, o AppendOptions) (commitlog.AppendInfo, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, err := p.leaderLog(o.LeaderEpoch)
	if err != nil {
		return notAppended, err
	}
	if o.AllInSync && !p.state.enoughInSync() {
		return notAppended, p.state.notEnoughReplicas()
	}
	if !o.AllInSync && p.tracker != nil && p.cluster != nil && p.cluster.Lease != nil {
		p.cluster.Lease.useRegularSession()
	}
	// beginWrite comes after the lock, so that waiting for a follower's truncation does not count as a slow write.
	defer p.beginWrite().End()
	logOptions := commitlog.AppendOptions{LeaderEpoch: p.state.LeaderEpoch, Origin: o.Origin,
		TransactionVersion: o.TransactionVersion}
	var info commitlog.AppendInfo
	if len(batch) >= record.HeaderSize && p.concernsVerifications(batch) {
		info, err = p.appendVerified(log, batch, o, logOptions)
	} else {
		info, err = log.AppendAsLeader(batch, logOptions)
	}
	if info.Duplicate {
		info.LeaderEpoch = logOptions.LeaderEpoch // the caller waits for the original batch in the current epoch
	}
	return info, err
}

// Replicated reports whether all in-sync replicas have an append, given its AppendInfo.LeaderEpoch and LastOffset. An
// error means that waiting longer is pointless.
//
// Errors: ErrNotLeader, *logdir.OfflineError, ErrUnknownPartition when the partition was deleted. If the records are
// replicated but fewer than min.insync.replicas are in sync now, it returns true and ErrTooFewAfterAppend.
func (p *Partition) Replicated(leaderEpoch int32, offset int64) (bool, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkLedSince(leaderEpoch); err != nil {
		return false, err
	}
	switch {
	case p.hw.Load() <= offset:
		return false, nil
	case p.ackLimit() <= offset: // flush.messages was lowered after the high watermark had passed the append
		return false, nil
	case !p.state.enoughInSync():
		return true, ErrTooFewAfterAppend
	}
	return true, nil
}
