package commitlog

import (
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/integrity/selfheal"
)

// Restorer returns the job that restores the records of this log.
func (l *Log) Restorer() *selfheal.Restorer {
	return &selfheal.Restorer{
		Log: l, FS: l.o.FS, Logger: l.o.Logger, Clock: l.o.Clock, Space: &l.space, CutBytes: &l.o.Metrics.CutBytes,
		Config: l.config(), FirstDirty: l.o.FirstDirty, ProducerExpirationMs: l.settings.Load().producerExpirationMs,
		HighestUploaded: func() (int64, error) {
			remote, err := l.RemoteLog()
			return remote.Highest, err
		},
	}
}

// Space returns the disk space for the repairs and copies of this log.
func (l *Log) Space() *selfheal.Space { return &l.space }

// MayLackRecords reports whether the log has holes, or starts where only the leader can tell that nothing is missing.
func (l *Log) MayLackRecords() bool {
	return l.HasHoles() || l.unlistedGaps.Load() != nil || l.lacksStart(0)
}

// lacksStart reports whether the leader has records below the first segment of this log. It ignores a log start offset
// above the first base offset, because only a leader can have set it.
func (l *Log) lacksStart(leaderStart int64) bool {
	return !l.Tiered() && leaderStart < l.StartOffset() && l.StartOffset() == l.FirstBaseOffset()
}

// BeginBackfill returns a backfill for the first range that the log lacks at or above the leader's log start offset, or
// nil. It must not overlap with an append or a truncation.
func (l *Log) BeginBackfill(leaderStart int64) (*selfheal.Backfill, error) {
	from := leaderStart
	to := l.compactedEnd()
	if !l.lacksStart(leaderStart) {
		if err := l.prepareHoles(leaderStart); err != nil {
			return nil, err
		}
		from, to = l.rangeToFill()
	}
	v, err := l.Snapshot(logview.None)
	if err != nil || from >= to {
		return nil, err
	}
	return l.Restorer().Backfill(v, from, to), nil
}

// prepareHoles leaves only the holes that a backfill can fill. It forgets those below the leader's log start offset,
// and rolls a corrupt active segment, because only inactive segments can be replaced.
func (l *Log) prepareHoles(leaderStart int64) error {
	if !l.HasHoles() && l.unlistedGaps.Load() == nil {
		return nil
	}
	if err := l.AdoptStart(leaderStart); err != nil {
		return err
	}
	if _, err := l.rollIfCorrupt(); err != nil {
		return err
	}
	if first := l.view.Load().segments[0]; first.HasHoles() && l.StartOffset() < first.BaseOffset() {
		if _, ok := l.readSnapshot(first.BaseOffset()); !ok { // only remote storage knows the open transactions
			return l.truncateAtHole()
		}
	}
	return l.ConfirmGaps(l.StartOffset())
}

// compactedEnd returns the base offset of the first segment that the cleaner cannot have changed. A missing start is
// fetched up to there, because the cleaner may have removed the tombstones and markers of the missing records.
func (l *Log) compactedEnd() int64 {
	if !l.Config().CleanupPolicy.Compact() {
		return l.StartOffset()
	}
	v := l.view.Load()
	return v.segments[v.floor(max(l.StartOffset(), l.highWatermark.Load(), l.o.FirstDirty))].BaseOffset()
}

// rangeToFill returns the first segment with a hole, or the first unlisted gap. A compacted log gets its whole
// compacted part from the leader, because either cleaner may have removed tombstones and markers that the other's
// records need.
func (l *Log) rangeToFill() (from, to int64) {
	v := l.view.Load()
	for i, s := range v.segments[:len(v.segments)-1] {
		switch gap, unlisted := l.unlistedGapIn(v, i); {
		case s.HasHoles() && l.Config().CleanupPolicy.Compact():
			from = l.StartOffset()
			to = max(v.nextOffset(i), l.compactedEnd())
		case s.HasHoles():
			return max(s.BaseOffset(), l.StartOffset()), v.nextOffset(i)
		case unlisted && to == 0:
			return max(gap, l.StartOffset()), v.nextOffset(i)
		}
	}
	return from, to
}

// ConfirmGaps records that the leader has no more records below an offset than this log.
func (l *Log) ConfirmGaps(below int64) error {
	l.lockAll()
	err := l.forgetHoles(below)
	l.unlockAll()
	if err != nil {
		return err
	}
	return l.settleUndecided()
}

// TruncateDiverged handles a backfill that the leader can supply only below an offset. If that is past the first hole,
// the log is truncated there and the backfill should start over. The records in between stay, because the leader may
// need them for a repair of its own.
func (l *Log) TruncateDiverged(offset int64) (startOver bool, err error) {
	if hole, found := l.firstHole(); found && offset > hole.To {
		return true, l.TruncateReplica(offset, true)
	}
	return false, l.truncateAtHole()
}
