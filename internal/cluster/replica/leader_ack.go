package replica

import "errors"

// Acknowledge is like [Partition.Replicated] for acks=1. The append only has to be [Partition.Flushed], unless the
// [Lease] is interrupted. min.insync.replicas does not apply.
//
// Errors: ErrNotLeader, *logdir.OfflineError, ErrUnknownPartition when the partition was deleted.
func (p *Partition) Acknowledge(leaderEpoch int32, offset int64) (bool, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	done, err := p.flushed(leaderEpoch, offset)
	switch {
	case p.cluster == nil || p.cluster.Lease == nil:
		return done, err
	case errors.Is(err, ErrNotLeader) && p.offline == nil: // the leader has changed since the append
		done, err = p.committedByNextLeader(leaderEpoch, offset)
	case !done || p.hw.Load() > offset: // the lease matters only for an append that is flushed but uncommitted
		return done, err
	case p.withdrawn.Load():
		return false, ErrNotLeader
	default:
		done = p.acknowledgeUncommitted(offset)
	}
	if !done && err == nil {
		p.cluster.Lease.recheckSoon(p)
	}
	return done, err
}

// acknowledgeUncommitted reports whether the lease allows acknowledging an append above the high watermark, and records
// that it was acknowledged. The caller holds mu, and the partition must have a tracker.
func (p *Partition) acknowledgeUncommitted(offset int64) bool {
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	if p.hw.Load() > offset {
		return true
	}
	end := offset + 1
	if !p.cluster.Lease.allows(p, end, p.tracker.replicated(p.isrInput(), end)) {
		return false
	}
	p.acknowledgedEnd = max(p.acknowledgedEnd, end)
	return true
}

// committedByNextLeader decides an append after this broker has lost the leadership. It returns true if the next leader
// has committed the append, an error if the append was truncated or this replica cannot find out, and otherwise false,
// so that the caller keeps waiting.
//
// Failing at once would be simpler. But producers with acks=1 are not idempotent, so their retry would duplicate a
// record that the next leader has. The caller holds mu.
func (p *Partition) committedByNextLeader(leaderEpoch int32, offset int64) (bool, error) {
	switch epoch, end := p.log.EpochEnd(leaderEpoch); {
	case epoch != leaderEpoch || end <= offset:
		return false, ErrNotLeader
	case p.hw.Load() > offset:
		return true, nil
	case p.state.Leader < 0 || p.withdrawn.Load():
		return false, ErrNotLeader
	}
	return false, nil
}

// acknowledgedState reports whether the records that a leader has acknowledged are on all in-sync followers, and
// whether they are committed. Both are false while the partition is locked, because its disk may hang.
func (p *Partition) acknowledgedState() (replicated, committed bool) {
	if !p.mu.TryRLock() {
		return false, false
	}
	defer p.mu.RUnlock()
	if !p.hwMu.TryLock() {
		return false, false
	}
	defer p.hwMu.Unlock()
	committed = p.offline != nil || p.tracker == nil || p.hw.Load() >= min(p.acknowledgedEnd, p.log.EndOffset())
	return committed || p.tracker.replicated(p.isrInput(), p.acknowledgedEnd), committed
}

// InCluster reports whether another broker could ever lead the partition. If not, an append needs
// [Partition.Acknowledge] only if its result has FlushDeferred set.
func (p *Partition) InCluster() bool { return p.cluster != nil }
