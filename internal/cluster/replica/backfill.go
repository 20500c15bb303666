package replica

import (
	"errors"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/integrity/selfheal"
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

// advances reports whether the repair loop should leave a follower's holes to its backfill for now. That is so at the
// first call, when the backfill may be about to begin, and whenever its offset has changed since the last call.
func (b *backfillProgress) advances(p *Partition) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.followsIn(p.state.LeaderEpoch) || !p.log.HasHoles() {
		return false
	}
	before := *b
	b.offset, _ = p.following.backfillOffset()
	b.seen = true
	return *b != before
}

// restartBackfill makes a follower look for its next missing range, because a repair may have filled the current one.
func (p *Partition) restartBackfill() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.following.cancelBackfill()
}

// acceptsLoss reports whether this replica leads, and may give up its holes.
func (p *Partition) acceptsLoss() bool {
	accepts := p.cluster.AcceptsLoss
	return accepts != nil && p.State().Leader == p.nodeID &&
		accepts(kafka.TopicIDPartition{TopicID: p.TopicID, Partition: p.ID})
}

// beginBackfill looks for the next missing range, given the leader's log start offset. If there is none, the follower
// may fetch at its log end again.
func (p *Partition) beginBackfill(at fetchPosition, leaderStart int64) error {
	if leaderStart < 0 {
		return errNoProgress
	}
	if at.phase == backfilling && leaderStart <= at.end {
		// The leader has rejected an offset that is not below its log start offset, so its log ends before the range.
		// That is handled like an empty response.
		return p.backfill(at, fetchedData{})
	}
	_, err := p.rewrite(at, func() error {
		p.following.cancelBackfill()
		b, err := p.log.BeginBackfill(leaderStart)
		if b != nil {
			p.following.beginBackfill(b)
		} else {
			p.following.noteMissing(err != nil)
		}
		if p.log.EndOffset() < at.end {
			p.cluster.manager.Replication.Backfills.Add(1)
		}
		return err
	})
	return err
}

// backfill stores a response for a missing range. It commits a complete range without the partition's lock, because
// that reads the log.
func (p *Partition) backfill(at fetchPosition, d fetchedData) error {
	var fetched *selfheal.Backfill
	var log *commitlog.Log
	_, err := p.rewrite(at, func() error {
		p.lag.Store(max(d.highWatermark-at.end, 1)) // a lag of 0 would mean that the follower has caught up
		b := p.following.backfill
		switch complete, err := b.Add(d.batches, at.leaderEpoch, d.highWatermark); {
		case err != nil:
			return p.abortBackfill(err)
		case complete && b.Empty(): // the leader has no records in the range either
			p.following.cancelBackfill()
			return p.log.ConfirmGaps(b.Offset())
		case complete:
			fetched = p.following.takeBackfill()
			log = p.log
		}
		return nil
	})
	if fetched == nil {
		return err
	}
	defer p.notify()
	defer fetched.Discard()
	m := p.cluster.manager
	if err := m.opts.Dirs.Cleaner().CommitBackfill(p.cluster.ctx, p.Name(), log, fetched); err != nil {
		return err
	}
	m.Replication.Backfills.Add(1)
	return log.ConfirmGaps(fetched.Offset())
}

// abortBackfill truncates the log if the leader's batches do not fit into the missing range. The usual search for the
// diverging offset follows.
func (p *Partition) abortBackfill(cause error) error {
	p.following.cancelBackfill()
	diverged, ok := errors.AsType[*selfheal.DivergedError](cause)
	if !ok {
		return cause
	}
	hadHoles := p.log.HasHoles()
	startOver, err := p.log.TruncateDiverged(diverged.Offset)
	mayLackRecords := startOver || err != nil
	p.following.noteMissing(mayLackRecords)
	if hadHoles && !mayLackRecords {
		p.cluster.manager.Replication.Backfills.Add(1)
	}
	return err
}
