package replica

import (
	"slices"
	"sync/atomic"
	"time"
)

// startSaver makes the log start offsets of a fetcher's partitions durable. It works in the background, so that
// replication does not wait for the syncs.
type startSaver struct {
	running   atomic.Bool
	requested []*Partition // they need a checkpoint, but do not fetch; only the fetcher's loop uses it
	backoff   backoff      // limits the rate of checkpoints; only the fetcher's loop uses it
}

// save begins a checkpoint if one is due, and returns how soon the fetcher should check the result.
func (s *startSaver) save(r *replication, unsaved []*Partition) time.Duration {
	if !r.Clock().Before(s.backoff.until) && s.running.CompareAndSwap(false, true) {
		r.startBackoff(&s.backoff)
		partitions := slices.Concat(unsaved, s.requested)
		s.requested = nil
		r.background(func() {
			defer s.running.Store(false)
			r.manager.opts.Dirs.SaveStartOffsets(namesOf(partitions)...)
			r.deleteBelowStart(partitions)
		})
	}
	return retryBackoff
}

// deleteBelowStart frees a follower's disk space without waiting for the next retention check. The cleaner does that
// for compacted logs, and local retention for tiered ones.
func (r *replication) deleteBelowStart(partitions []*Partition) {
	for _, p := range partitions {
		log, err := p.Log()
		if err != nil || p.State().Leader == p.nodeID || log.StartOffset() <= log.FirstBaseOffset() || log.Tiered() ||
			log.Config().CleanupPolicy.Compact() {
			continue
		}
		if _, err := log.DeleteOldSegments(r.manager.opts.Clock()); isPermanent(err) {
			r.logger.Error("cannot delete old segments", "partition", p.Name().String(), "error", err)
		}
	}
}

// startPollInterval is how often a follower that cannot fetch asks for the leader's log start offset. Without that
// offset, retention would never free its full disk.
const startPollInterval = 5 * time.Second

// pollsStart reports whether it is time to ask for the leader's log start offset. That is so once per startPollInterval
// while the follower is stalled or withdrawn, and therefore gets no offset from its fetches.
func (state *fetchState) pollsStart(now time.Time) bool {
	switch {
	case !state.partition.stalled.Load() && !state.partition.withdrawn.Load():
		state.pollAt = time.Time{}
	case state.pollAt.IsZero():
		state.pollAt = now.Add(startPollInterval)
	case !now.Before(state.pollAt):
		state.pollAt = now.Add(startPollInterval)
		return true
	}
	return false
}

// adoptStart raises a follower's log start offset to the leader's, and reports whether it has moved.
func (p *Partition) adoptStart(leaderEpoch int32, leaderStart int64) bool {
	defer p.notify()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.followsIn(leaderEpoch) {
		return false
	}
	before := p.log.StartOffset()
	if leaderStart <= before {
		return false
	}
	p.following.cancelBackfill()
	p.moveStart(leaderStart)
	return p.log.StartOffset() > before
}
