package replica

import (
	"errors"
	"fmt"

	"tidemark/internal/storage/commitlog"
)

// ReadRequest asks for batches, starting at an offset.
type ReadRequest struct {
	Offset           int64
	LeaderEpoch      int32 // the caller's leader epoch; NoEpoch skips the check
	LastFetchedEpoch int32 // leader epoch of the record before Offset; NoEpoch skips the check
	MaxBytes         int
	MaxOffsets       int64 // see commitlog.ReadOptions
	MinOneBatch      bool
	Isolation        commitlog.Isolation
	// Replica is Consumer, or the id of a follower. A follower reads up to the log end, and Offset is its own log end.
	Replica int32
	// AnyReplica lets a follower serve a consumer, up to its own high watermark.
	AnyReplica bool
	// Repairs marks a broker that fetches as DebuggingReplica.
	Repairs bool
	// Rack and Listener are the consumer's rack and the listener that it connects to.
	Rack, Listener string
	// Partitions is the number of partitions in the fetch, which share a limit on read-ahead. It may be 0.
	Partitions int

	// The remaining fields apply only to followers.
	BrokerEpoch    int64 // -1 skips the check
	LogStartOffset int64
	// RefusesTruncation means that the follower has committed records after the diverging offset, and keeps them.
	RefusesTruncation bool
	// Waited marks the second read of a parked fetch, which says nothing new about the follower.
	Waited bool
	// Entry is the partition's entry in the fetch session, or nil. The fetches that skip it count as repeats of this one.
	Entry *SessionEntry
	// Notifications, if not nil, receives the wake-ups for a watermark that the fetch moves. The caller must send them.
	Notifications *Notifications
}

// EpochEnd is a leader epoch and the offset after its last record; (-1, -1) if unknown.
type EpochEnd struct {
	Epoch     int32
	EndOffset int64
}

// ReadResult is the response to a ReadRequest. Slice must be released.
type ReadResult struct {
	Slice            commitlog.Slice
	HighWatermark    int64
	LastStableOffset int64
	LogStartOffset   int64
	// Diverging is set if the caller's log has diverged from this log. Slice is then empty.
	Diverging *EpochEnd
	// PreferredReplica is set if the consumer should read from that follower. Slice is empty then.
	PreferredReplica *int32
	// Expiry is set if a follower gets records of a log that is or was compacted.
	Expiry *commitlog.ExpiryBounds
	// Idle is set if the same request would get the same empty response, and change nothing, until the partition changes.
	Idle IdleToken
}

// Read reads from the log. A follower's request also reports its log end offset.
//
// Errors: ErrNotLeader, ErrFencedLeaderEpoch, ErrUnknownLeaderEpoch, *logdir.OfflineError,
// *commitlog.OffsetOutOfRangeError and those of commitlog.Log.Read. After commitlog.ErrRemote a consumer continues with
// [Partition.ReadRemote]; a follower gets ErrMovedToTier instead. With these two errors, the offsets in the result are
// still valid.
func (p *Partition) Read(r ReadRequest) (ReadResult, error) {
	if p.withdrawn.Load() {
		return ReadResult{}, ErrNotLeader
	}
	epochsErr := p.checkFetchedEpoch(r)
	var plan readPlan
	var slice commitlog.Slice
	var decidedStart bool // in any attempt
	err := p.readUnlocked(func() (log *commitlog.Log, err error) {
		plan, log, err = p.planRead(r, epochsErr)
		decidedStart = decidedStart || plan.decidedStart
		return log, err
	}, func(log *commitlog.Log) (err error) {
		if plan.effect.moved || plan.effect.changed {
			r.Notifications.add(p, allWatchersIf(plan.effect.moved))
		}
		if r.Offset < plan.upTo { // acknowledgments must not wait for a read from the disk
			r.Notifications.Send()
		}
		slice.Release() // of an earlier attempt
		slice, err = log.Read(r.Offset, commitlog.ReadOptions{
			Pool: p.pool, Streams: p.streams, ReadAheadBytes: r.readAheadBytes(), MaxOffsets: r.MaxOffsets,
			MaxBytes: r.MaxBytes, MinOneBatch: r.MinOneBatch, Isolation: r.Isolation, UpTo: plan.upTo})
		plan.result.Slice = slice
		if r.Replica >= 0 && slice.SizeBytes > 0 {
			plan.result.Expiry = p.expiryBounds(log)
		}
		if err == nil && r.Offset >= plan.upTo && (r.Replica < 0 || plan.effect.settled) {
			plan.result.Idle = plan.token
		}
		if err != nil && movedToTier(log, r) { // the local segment was deleted after planRead
			return ErrMovedToTier
		}
		return err
	})
	if decidedStart {
		r.Notifications.add(p, noWatchers)
	}
	if plan.result.Slice.SizeBytes == 0 { // the last attempt may have ended in planRead
		slice.Release()
	}
	return plan.result, p.retriableIfRepairable(err)
}

// readPlan is the part of a read that needs the partition's lock.
type readPlan struct {
	result ReadResult
	effect fetchEffect
	token  IdleToken // becomes result.Idle if the read finds nothing to do
	upTo   int64     // see readBound

	decidedStart bool // see confirmStart
}

// planRead checks a request, records a follower's position, and determines how far the caller may read. It returns no
// log if the result is complete without records. epochsErr is the result of checkFetchedEpoch. The caller holds mu.
func (p *Partition) planRead(r ReadRequest, epochsErr error) (plan readPlan, log *commitlog.Log, err error) {
	plan.token = p.idleToken()
	if log, err = p.logToFetch(r); err != nil {
		return plan, nil, err
	}
	plan.decidedStart = p.confirmStart(r)
	if err := checkStartConfirmed(r.Offset, p.unconfirmedBelow(r.Replica)); err != nil {
		return plan, nil, err
	}
	result := &plan.result
	result.LogStartOffset = log.StartOffset() // read first: Kafka's followers fail if it exceeds the high watermark
	if result.PreferredReplica = p.preferredReadReplica(r); result.PreferredReplica == nil {
		if err = epochsErr; err == nil {
			result.Diverging, err = p.checkDivergence(log, r)
		}
	}
	if err == nil && result.Diverging == nil && movedToTier(log, r) {
		err = ErrMovedToTier
	}
	if r.Replica >= 0 && err == nil && result.Diverging == nil &&
		r.Offset >= result.LogStartOffset && r.Offset <= log.EndOffset() {
		plan.effect, err = p.noteFetch(r)
	}
	result.HighWatermark = p.hw.Load()
	result.LastStableOffset = log.LastStableOffset(result.HighWatermark)
	if err != nil || result.Diverging != nil || result.PreferredReplica != nil {
		return plan, nil, err
	}
	plan.upTo = p.readBound(log, r, result.HighWatermark, result.LastStableOffset)
	return plan, log, nil
}

// logToFetch is like logFor, and also rejects a broker that has no replica. The caller holds mu.
func (p *Partition) logToFetch(r ReadRequest) (*commitlog.Log, error) {
	log, err := p.logFor(r.Replica, r.LeaderEpoch, r.AnyReplica)
	switch {
	case err != nil || r.Replica < 0 || p.state.isReplica(r.Replica):
		return log, err
	case r.LeaderEpoch == NoEpoch:
		return nil, ErrNotLeader
	}
	return nil, ErrUnknownLeaderEpoch // the follower may have seen a reassignment that this broker has not
}

// ReadToEnd reads up to the log end, on a leader or a follower. Unlike a read through [Partition.Log], it continues in
// the new log after a move. After commitlog.ErrRemote, the caller continues with [Partition.ReadToEndRemote].
func (p *Partition) ReadToEnd(offset int64, maxBytes int) (commitlog.Slice, error) {
	var slice commitlog.Slice
	err := p.readUnlocked(p.ownLog, func(log *commitlog.Log) (err error) {
		slice.Release() // of an earlier attempt
		slice, err = log.Read(offset, commitlog.ReadOptions{MaxBytes: maxBytes, MinOneBatch: true, UpTo: log.EndOffset()})
		return err
	})
	if err != nil {
		slice.Release()
		return commitlog.Slice{}, p.retriableIfRepairable(err)
	}
	return slice, nil
}

// ownLog returns the log for the broker's own reads, in any role. The caller holds mu.
func (p *Partition) ownLog() (*commitlog.Log, error) { return p.anyLog(NoEpoch) }

// retriableIfRepairable adds ErrAwaitingRepair to the error of a read, where it applies.
func (p *Partition) retriableIfRepairable(err error) error {
	if errors.Is(err, commitlog.ErrCorruptMessage) && p.cluster != nil && len(p.State().Replicas) > 1 {
		return fmt.Errorf("%w: %w", ErrAwaitingRepair, err)
	}
	return err
}

// movedToTier reports whether a follower asks for an offset between the log start and the local log start.
func movedToTier(log *commitlog.Log, r ReadRequest) bool {
	return r.Replica >= 0 && log.Tiered() && r.Offset < log.LocalStartOffset() && r.Offset >= log.StartOffset()
}

// readBound returns the offset below which the reader may see records.
func (p *Partition) readBound(log *commitlog.Log, r ReadRequest, highWatermark, lastStable int64) int64 {
	switch {
	case r.Repairs && r.LeaderEpoch != NoEpoch && p.state.Leader >= 0 && !p.state.inSync(p.nodeID) &&
		!p.following.unchecked:
		// A repair may read past the high watermark of a replica outside the ISR. If that replica's fetches fail at the
		// corruption in the leader's log, it never learns a newer high watermark. The reader compares the leader epochs
		// to check the records.
		return log.EndOffset()
	case r.Replica < 0:
		return consumerBound(highWatermark, lastStable, r.Isolation)
	case p.throttlesFollower(r.Replica):
		return r.Offset // an empty response
	}
	return log.EndOffset()
}

func consumerBound(highWatermark, lastStable int64, isolation commitlog.Isolation) int64 {
	if isolation == commitlog.ReadCommitted {
		return lastStable
	}
	return highWatermark
}
