package replica

import (
	"math"
	"time"

	"tidemark/internal/storage/commitlog"
)

// A follower that fetches across an expired tombstone or marker keeps a deleted value, or gives a transaction the wrong
// outcome. Nothing expires while a replica is out of sync, but that does not protect a follower of Kafka, a replica
// that was unassigned or restored from a backup, or a new replica whose leader changes. So the follower also checks
// every gap in the offsets that it fetches, and resyncs its log instead of crossing a doubtful one.

// unreportedExpiry stands for the bounds of a leader that reports none.
var unreportedExpiry = commitlog.ExpiryBounds{Unknown: math.MaxInt64}

// minCopyPause is how long a copy may pause even if delete.retention.ms is shorter. A throttled copy could otherwise
// start over forever.
const minCopyPause = 10 * time.Minute

// expiryBounds returns the bounds to send with records, or nil if the log is not compacted.
func (p *Partition) expiryBounds(log *commitlog.Log) *commitlog.ExpiryBounds {
	if b := p.expiry.Bounds(); b.Expired > 0 || log.Config().CleanupPolicy.Compact() {
		return new(b)
	}
	return nil
}

// catchUp describes how a follower has fetched a compacted log in the current leader epoch.
type catchUp struct {
	// copying means that the log was empty in this epoch, and has not reached the high watermark since. It has no record
	// whose tombstone or marker had expired by then, because the leader removed such records first.
	copying     bool
	startBounds commitlog.ExpiryBounds // the leader's bounds when the copy began
	currentAt   time.Time              // when the follower was last copying, or at the high watermark
}

// fetchedGap describes a response in which offsets are missing.
type fetchedGap struct {
	from        int64 // no earlier offset is missing
	leader      commitlog.ExpiryBounds
	now         time.Time
	age         time.Duration // of the follower's last record
	retentionMs int64         // delete.retention.ms
}

// mayMissExpiry reports whether a gap may have held a tombstone or marker that the follower needs.
func (c catchUp) mayMissExpiry(g fetchedGap) bool {
	safeMs := g.retentionMs - g.retentionMs/10 // allows for clocks that differ
	absentMs := g.now.Sub(c.currentAt).Milliseconds()
	switch {
	case g.from >= max(g.leader.Expired, g.leader.Unknown):
		return false
	case c.copying && g.leader == unreportedExpiry:
		return absentMs >= max(safeMs, minCopyPause.Milliseconds())
	case c.copying:
		return g.leader != c.startBounds
	case g.from < g.leader.Expired:
		return true
	}
	// The missing records are younger than the follower's, and nothing expires before delete.retention.ms.
	return min(absentMs, g.age.Milliseconds()) >= safeMs
}
