package replica

import (
	"errors"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
)

// A leader assumes that a follower has every record below its fetch offset. A follower whose log may lack some
// therefore asks for the leader's log start offset first, and fetches each missing range before it fetches at its log
// end. This keeps it out of the ISR under any leader, including Kafka. The holes of a leader, and those that the
// leader cannot fill, are left to the repair loop, which asks every replica.

// backfillPatience is how long the repair loop waits for a backfill to advance, so that both do not fetch the same
// range.
const backfillPatience = 2 * time.Second

// backfillProgress is what the repair loop last saw of a partition's backfill.
type backfillProgress struct {
	seen   bool
	offset int64
}

// advances reports whether a follower's backfill may be about to begin, or has advanced since the last call.
func (b *backfillProgress) advances(p *Partition) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.followsIn(p.state.LeaderEpoch) || !p.log.HasHoles() {
		return false
	}
	before := *b
	b.offset, _ = p.log.BackfillOffset()
	b.seen = true
	return *b != before
}

// restartBackfill makes a follower look for its next missing range, because a repair may have filled the current one.
func (p *Partition) restartBackfill() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.offline == nil {
		p.log.CancelBackfill()
	}
}

// acceptsLoss reports whether this replica leads, and may give up its holes.
func (p *Partition) acceptsLoss() bool {
	accepts := p.cluster.AcceptsLoss
	return accepts != nil && p.State().Leader == p.nodeID &&
		accepts(kafka.TopicIDPartition{TopicID: p.TopicID, Partition: p.ID})
}

// beginBackfill looks for the next missing range, given the leader's log start offset.
func (p *Partition) beginBackfill(at fetchPosition, leaderStart int64) error {
	if leaderStart < 0 {
		return errNoProgress
	}
	if at.backfilling && leaderStart <= at.end { // the leader has rejected the offset, so its log ends before the range
		return p.backfill(at, fetchedData{})
	}
	_, err := p.rewrite(at, func() error {
		err := p.log.BeginBackfill(leaderStart)
		_, filling := p.log.BackfillOffset()
		p.mayLackRecords = err != nil || filling
		if p.log.EndOffset() < at.end {
			p.cluster.manager.Replication.Backfills.Add(1)
		}
		return err
	})
	return err
}

// backfill stores a response for a missing range. If the leader's batches do not fit there, the log is truncated at its
// first hole, and the usual search for the diverging offset follows.
func (p *Partition) backfill(at fetchPosition, d fetchedData) error {
	_, err := p.rewrite(at, func() error {
		p.lag.Store(max(d.highWatermark-at.end, 1))
		done, err := p.log.Backfill(d.batches, at.leaderEpoch, d.highWatermark)
		if errors.Is(err, commitlog.ErrBackfillDiverged) {
			done = p.log.HasHoles()
			err = p.log.TruncateAtHole()
			p.mayLackRecords = err != nil
		}
		if done {
			p.cluster.manager.Replication.Backfills.Add(1)
		}
		return err
	})
	return err
}
