package replica

import (
	"errors"
	"time"
)

// LeaderAck is an append that waits for its acknowledgment.
type LeaderAck struct {
	LeaderEpoch int32
	LastOffset  int64
	since       time.Time // when it began to wait for the followers
}

// Acknowledge is like [Partition.Replicated] for acks=1. The append must be [Partition.Flushed], and be on all in-sync
// followers unless the [Lease] allows otherwise. min.insync.replicas does not apply.
//
// Errors: ErrNotLeader, *logdir.OfflineError, ErrUnknownPartition when the partition was deleted.
func (p *Partition) Acknowledge(a *LeaderAck) (bool, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	done, err := p.flushed(a.LeaderEpoch, a.LastOffset)
	switch {
	case p.cluster == nil || p.cluster.Lease == nil:
		return done, err
	case errors.Is(err, ErrNotLeader) && p.offline == nil:
		done, err = p.committedByNextLeader(a)
	case !done || p.hw.Load() > a.LastOffset:
		return done, err
	case p.withdrawn.Load():
		return false, ErrNotLeader
	default:
		done = p.acknowledgeUncommitted(a)
	}
	if !done && err == nil {
		p.cluster.Lease.recheckSoon(p)
	}
	return done, err
}

// acknowledgeUncommitted requires that the caller holds mu, and that the partition has a tracker.
func (p *Partition) acknowledgeUncommitted(a *LeaderAck) bool {
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	if p.hw.Load() > a.LastOffset {
		return true
	}
	end := a.LastOffset + 1
	if !p.cluster.Lease.allows(p, a, p.tracker.lacking(p.isrInput(), end)) {
		p.tracker.awaitedEnd = max(p.tracker.awaitedEnd, end)
		return false
	}
	p.acknowledgedEnd = max(p.acknowledgedEnd, end)
	return true
}

// committedByNextLeader waits until a former leader has truncated an append or has seen it committed. Producers with
// acks=1 are not idempotent, so an error for a record that the next leader has would duplicate it. The caller holds mu.
func (p *Partition) committedByNextLeader(a *LeaderAck) (bool, error) {
	switch epoch, end := p.log.EpochEnd(a.LeaderEpoch); {
	case epoch != a.LeaderEpoch || end <= a.LastOffset:
		return false, ErrNotLeader
	case p.hw.Load() > a.LastOffset:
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
	return committed || len(p.tracker.lacking(p.isrInput(), p.acknowledgedEnd)) == 0, committed
}

// InCluster reports whether another broker could ever lead the partition. If not, an append needs
// [Partition.Acknowledge] only if its result has FlushDeferred set.
func (p *Partition) InCluster() bool { return p.cluster != nil }
