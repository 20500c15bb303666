package quorum

import (
	"path/filepath"
	"slices"

	"tidemark/internal/metadata"
)

// Kafka 4.3.1 replays the log after its newest snapshot in one step. If that step removes a SCRAM credential while the
// table of its mechanism is still empty, Kafka drops the table and every user that the step adds to it (ScramDelta). A
// snapshot after each removal keeps removals out of that step, in case Kafka takes the directory back.

func removesCredential(r metadata.Record) bool {
	return r.Body.Kind() == metadata.KindRemoveUserScramCredential
}

// coverRemovals takes a snapshot if a SCRAM credential was removed since the last one. If that fails, the removal still
// holds, and MaybeSnapshot tries again.
func (q *Quorum) coverRemovals() {
	if !q.snapshots.uncoveredRemoval || q.failure != nil || q.unwritten.disk != nil {
		return
	}
	now := q.o.Clock()
	id, taken, err := q.snapshot(now)
	if taken {
		if err = q.replaceRemovalSnapshot(id); err == nil {
			err = q.retain(now)
		}
	}
	if err != nil {
		q.o.Logger.Warn("metadata snapshot after the removal of a SCRAM credential failed", "error", err)
	}
}

// replaceRemovalSnapshot deletes the snapshot of the previous removal, so that deleting many users leaves one file. It
// keeps that snapshot if the log no longer holds its records.
func (q *Quorum) replaceRemovalSnapshot(newest SnapshotID) error {
	s := &q.snapshots
	previous := s.afterRemoval
	s.afterRemoval = &newest
	i := len(s.list) - 2
	if previous == nil || i < 0 || s.list[i] != *previous || !q.logCoversNewest(s.list[:i+1]) {
		return nil
	}
	if err := q.o.FS.Remove(filepath.Join(q.dir, previous.FileName())); err != nil {
		return err
	}
	s.list = slices.Delete(s.list, i, i+1)
	return nil
}
