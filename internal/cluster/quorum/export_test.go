package quorum

import "tidemark/internal/cluster/metalog"

func (q *Quorum) Snapshot() (metalog.SnapshotID, bool, error) {
	<-q.turn
	defer q.turn.release()
	if q.failure != nil {
		return metalog.SnapshotID{}, false, q.failure
	}
	return q.log.Snapshot(q.replay)
}

func (q *Quorum) Err() error {
	<-q.turn
	defer q.turn.release()
	return q.failure
}
