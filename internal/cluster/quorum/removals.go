package quorum

import (
	"path/filepath"
	"slices"

	"tidemark/internal/kafka/metadata"
)

// Kafka 4.3.1 replays the log after its newest snapshot in one step, and gets two removals wrong in that step:
//
//   - If it removes a SCRAM credential while the table of its mechanism is still empty, Kafka drops the table and every
//     user that the step adds to it (ScramDelta).
//   - If it removes a topic whose first config it has just set, the configs stay and apply to the next topic of that
//     name (ConfigurationsDelta). An inherited retention can delete records.
//
// A snapshot keeps such removals out of that step, in case Kafka takes the directory back.

// noteRemovals looks for the records that need a snapshot. A topic's record comes before its configs, so a topic whose
// name already has configs replaces a deleted one.
func (s *snapshotState) noteRemovals(records []metadata.Record) {
	for _, r := range records {
		switch body := r.Body.(type) {
		case *metadata.RemoveUserScramCredentialRecord:
			s.uncoveredRemoval = true
		case *metadata.TopicRecord:
			s.uncoveredRemoval = s.uncoveredRemoval || s.configured[body.Name]
		case *metadata.ConfigRecord:
			if body.ResourceType != metadata.ResourceTopic {
				continue
			}
			if s.configured == nil {
				s.configured = map[string]bool{}
			}
			s.configured[body.ResourceName] = true
		}
	}
}

// coverRemovals takes a snapshot if a removal needs one. If that fails, the removal still holds, and MaybeSnapshot
// tries again.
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
		q.o.Logger.Warn("metadata snapshot after the removal of a topic or SCRAM credential failed", "error", err)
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
