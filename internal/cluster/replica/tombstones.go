package replica

import (
	"fmt"
	"math"
	"time"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/storage/commitlog"
)

// A follower that fetches across an expired tombstone or marker keeps a deleted value, or gives a transaction the wrong
// outcome. Nothing expires while a replica is out of sync, but that does not protect a follower of Kafka, or a replica
// that was unassigned or restored from a backup. Such a follower empties its log, and copies it again.

// After a restart, a replica may copy its log again although it has missed nothing. It does not notice if a leader that
// runs Kafka lets a tombstone expire while the log is being copied.

// minCopyPause is how long a throttle or an election may pause a copy without restarting it, even if
// delete.retention.ms is shorter.
const minCopyPause = 10 * time.Minute

// expiryState is what a replica needs to tell whether it, or one of its followers, may have missed an expired tombstone
// or marker.
type expiryState struct {
	history commitlog.ExpiryHistory // has its own lock
	// loadedEnd is the end of the records that the log already had when it was opened. A truncation lowers it. While
	// the log ends there, none of its records was fetched since, so they may all come from a backup. Partition.mu
	// guards it.
	loadedEnd int64
}

// expiryBounds returns the bounds to send with records, or nil if the log is not compacted.
func (p *Partition) expiryBounds(log *commitlog.Log) *commitlog.ExpiryBounds {
	if b := p.expiry.history.Bounds(); b.Expired > 0 || log.Config().CleanupPolicy.Compact() {
		return new(b)
	}
	return nil
}

// missesExpiry reports whether a response skips offsets that may have held a tombstone or marker that the follower
// needs. The replica inherits the leader's bounds for the skipped offsets.
//
// For example, a follower has a value at offset 5 and stops. The leader appends a tombstone for its key at offset 20,
// and later compacts both records away. The follower never gets offset 20, and keeps the deleted value.
func (f *fetcher) missesExpiry(state *fetchState, d fetchedData, reported *protocol.ExpiryBounds) bool {
	p := state.partition
	log, err := p.Log()
	if err != nil || state.at.tiered {
		return false
	}
	var leader commitlog.ExpiryBounds
	if reported != nil {
		leader = commitlog.ExpiryBounds(*reported)
	} else if log.Config().CleanupPolicy.Compact() {
		leader.Unknown = math.MaxInt64 // the leader reports no bounds, so anything may have expired
	}
	safeFrom := max(leader.Expired, leader.Unknown)
	if state.at.end >= safeFrom || len(d.batches) == 0 {
		return false
	}
	state.wasAbsent = !log.IsEmptyFrom(d.logStart) && (state.wasAbsent || f.wasAbsent(state, log))
	from, to := commitlog.MissingOffsets(d.batches, state.at.end)
	if from >= min(to, safeFrom) {
		return false
	}
	p.expiry.history.Raise(commitlog.ExpiryBounds{Expired: min(leader.Expired, to), Unknown: min(leader.Unknown, to)})
	return state.wasAbsent
}

// copyAgain empties the follower's log. The log lacks committed records, so no election could have relied on it.
func (f *fetcher) copyAgain(state *fetchState, leaderStart int64) error {
	if _, err := state.partition.restart(state.at, max(state.at.start, leaderStart)); err != nil {
		state.stopped = isPermanent(err)
		return fmt.Errorf("empty the log to copy it again: %w", err)
	}
	f.cluster.logger.Warn("this replica may have missed an expired tombstone or transaction marker; copying its log again",
		"partition", state.partition.Name().String(), "leader", f.leader, "end", state.at.end)
	return nil
}

// wasAbsent reports whether the follower's log has not been written for delete.retention.ms.
func (f *fetcher) wasAbsent(state *fetchState, log *commitlog.Log) bool {
	written, produced, known := log.LastAppend()
	_, now, _ := log.ClockRange(f.cluster.manager.opts.Clock())
	retentionMs := log.Config().DeleteRetentionMs
	// Restoring a backup can renew the modification times, so the timestamps also count until the first append. They do
	// not during a reassignment, because an unfinished copy ends with old records too.
	mayBeRestored := state.at.end <= state.at.loadedEnd && state.partition.State().Adding == 0
	return known && (now.Sub(written).Milliseconds() >= max(retentionMs, minCopyPause.Milliseconds()) ||
		mayBeRestored && now.Sub(produced).Milliseconds() >= retentionMs)
}
