package replica

import (
	"tidemark/internal/storage/commitlog"
)

// The special timestamps of ListOffsets.
const (
	Latest                = -1
	Earliest              = -2
	MaxTimestamp          = -3 // KIP-734
	EarliestLocal         = -4 // KIP-405
	LatestTiered          = -5 // KIP-1005
	EarliestPendingUpload = -6 // KIP-1023
	// DebugReplica is the replica id of a tool that may ask a follower.
	DebugReplica = -2
)

// OffsetQuery asks for an offset by timestamp.
type OffsetQuery struct {
	Timestamp   int64 // ms, or a special one
	LeaderEpoch int32 // the caller's; NoEpoch: not checked
	Replica     int32 // Consumer, DebugReplica, or a broker
	Isolation   commitlog.Isolation
	Trace       *commitlog.Trace // filled by a look-up by time; may be nil
}

// noOffset is the answer if no record matches.
var noOffset = commitlog.Found{Timestamp: -1, Offset: -1, LeaderEpoch: -1}

// ListOffset answers an OffsetQuery, with -1 in every field if there is no such offset. It finds only records that the
// caller may read: consumers see those below the high watermark or the last stable offset, replicas see all.
//
// Errors: ErrNotLeader, ErrFencedLeaderEpoch, ErrUnknownLeaderEpoch, ErrOffsetNotAvailable, *logdir.OfflineError,
// and those of the log's look-ups.
func (p *Partition) ListOffset(q OffsetQuery) (commitlog.Found, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, err := p.logFor(q.Replica, q.LeaderEpoch, false)
	if q.Replica == DebugReplica {
		log, err = p.anyLog(q.LeaderEpoch)
	}
	if err != nil {
		return noOffset, err
	}
	hw := p.hw.Load()
	upTo := log.EndOffset()
	if q.Replica == Consumer {
		upTo = consumerBound(hw, log.LastStableOffset(hw), q.Isolation)
	}
	switch q.Timestamp {
	case Latest:
		if p.lagsBehindEpoch(q.Replica, hw) {
			return noOffset, ErrOffsetNotAvailable
		}
		return commitlog.Found{Timestamp: -1, Offset: upTo, LeaderEpoch: p.state.LeaderEpoch}, nil
	case Earliest, EarliestLocal:
		return commitlog.Found{Timestamp: -1, Offset: log.StartOffset(), LeaderEpoch: log.StartEpoch()}, nil
	case LatestTiered, EarliestPendingUpload:
		return noOffset, nil
	}
	return p.lookUp(log, q, upTo, hw)
}

// lookUp answers a query that needs the time index.
func (p *Partition) lookUp(log *commitlog.Log, q OffsetQuery, upTo, hw int64) (commitlog.Found, error) {
	var found commitlog.Found
	var ok bool
	var err error
	if q.Timestamp == MaxTimestamp {
		found, ok, err = log.MaxTimestamp(upTo)
	} else {
		found, ok, err = log.OffsetForTime(q.Timestamp, upTo, q.Trace)
	}
	switch {
	case err != nil:
		return noOffset, err
	case ok:
		return found, nil
	case p.lagsBehindEpoch(q.Replica, hw):
		return noOffset, ErrOffsetNotAvailable
	default:
		return noOffset, nil
	}
}

// lagsBehindEpoch reports whether a consumer must wait, because a new leader does not know yet which records of earlier
// leaders are on all in-sync replicas. The caller holds mu.
func (p *Partition) lagsBehindEpoch(replica int32, hw int64) bool {
	return replica == Consumer && p.epochStart > hw && p.state.Leader == p.nodeID
}

// LegacyOffsets answers ListOffsets version 0: at most n offsets, newest first, see commitlog.Log.LegacyOffsets.
//
// Errors: ErrNotLeader, *logdir.OfflineError, I/O errors.
func (p *Partition) LegacyOffsets(timestamp int64, n int, replica int32) ([]int64, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, err := p.logFor(replica, NoEpoch, false)
	if err != nil {
		return nil, err
	}
	hw := p.hw.Load()
	if replica != Consumer {
		hw = log.EndOffset()
	}
	return log.LegacyOffsets(timestamp, n, hw)
}
