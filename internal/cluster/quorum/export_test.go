package quorum

import (
	"tidemark/internal/storage/commitlog"
)

func (q *Quorum) Log() *commitlog.Log { return q.sharedLog.Load() }

func (q *Quorum) Snapshot() (SnapshotID, bool, error) {
	<-q.turn
	defer q.turn.release()
	if q.failure != nil {
		return SnapshotID{}, false, q.failure
	}
	return q.snapshot(q.o.Clock())
}

func (q *Quorum) Err() error {
	<-q.turn
	defer q.turn.release()
	return q.failure
}
