package replica

import (
	"errors"

	"tidemark/internal/storage/commitlog"
)

// A leader assumes that a follower has every record below its fetch offset. A follower whose log may lack some
// therefore asks for the leader's log start offset first, and fetches each missing range before it fetches at its log
// end. This keeps it out of the ISR under any leader, including Kafka.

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
