package rescue

import (
	"maps"
	"slices"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// end returns the end offset of a partition, and whether it is restored. t may be nil.
func (t *backupTopic) end(partition int32) (offset int64, restored bool) {
	if t == nil || partition < 0 || int(partition) >= len(t.Partitions) {
		return 0, false
	}
	return t.Partitions[partition].PlainEnd, true
}

func (r *backupRestore) eachStoredRecord(l *backupLog, visit recordVisitor) error {
	return r.eachBatch(l, visit.batch)
}

// correctCommits commits every offset again, and lowers those that are past the end of their partition. It deletes the
// offsets of topics that are not restored, because a group would skip the records of a new topic with the same name.
func (r *backupRestore) correctCommits(offsets *backupTopic) error {
	missing := map[string]bool{}
	for _, l := range offsets.logs {
		l.empty = emptyGroups{}
		latest, err := replayPoint(l.Log, func(stored.Key) bool { return true }, func(visit recordVisitor) error {
			return r.eachStoredRecord(l, func(h record.Header, stored *record.Record) {
				l.empty.visit(h, stored)
				visit(h, stored)
			})
		})
		if err != nil {
			return err
		}
		for _, c := range latest.sorted() {
			switch end, restored := r.byName[c.key.Topic].end(c.key.Partition); {
			case c.offset == nil:
				continue
			case !restored:
				c.offset = nil
				missing[c.key.Topic] = true
			case c.offset.Offset > end:
				r.warn("offset-ahead", "group %q had committed offset %d of %v, which ends at %d; it continues at that end",
					c.key.Group, c.offset.Offset, c.partition(), end)
				c.offset.Offset = end
				c.offset.LeaderEpoch = -1
			}
			l.commits = append(l.commits, c)
		}
	}
	if len(missing) > 0 {
		r.warn("offsets-deleted", "the committed offsets of topics that are not restored are deleted: %s",
			shortList(slices.Sorted(maps.Keys(missing))))
	}
	return nil
}

// correctShareState lowers the start offsets that are past the end of their partition. The state of a topic that is not
// restored can stay, because it refers to the topic by id.
func (r *backupRestore) correctShareState(states *backupTopic) error {
	byID := map[kafka.UUID]*backupTopic{}
	for _, t := range r.topics {
		byID[t.id] = t
	}
	for _, l := range states.logs {
		// Only a reset can move a start offset past the end, and it writes a snapshot.
		snapshots := map[sharestate.Key]*sharestate.Record{}
		err := r.eachStoredRecord(l, func(_ record.Header, stored *record.Record) {
			if s, err := sharestate.Decode(stored.Key, stored.Value); err == nil && !s.Update {
				snapshots[s.Key] = &s
			}
		})
		if err != nil {
			return err
		}
		for _, key := range slices.SortedFunc(maps.Keys(snapshots), sharestate.Key.Compare) {
			s, t := snapshots[key], byID[key.TopicID]
			if end, restored := t.end(key.Partition); restored && s.StartOffset > end {
				r.warn("offset-ahead", "share group %q had start offset %d in %s-%d, which ends at %d; it continues at that "+
					"end", key.Group, s.StartOffset, t.Name, key.Partition, end)
				s.State = sharestate.State{StateEpoch: s.StateEpoch, LeaderEpoch: s.LeaderEpoch, StartOffset: end}
				s.SnapshotEpoch++
				l.shares = append(l.shares, s)
			}
		}
	}
	return nil
}

func (r *backupRestore) appendShareState(log *commitlog.Log, states []*sharestate.Record) error {
	for _, s := range states {
		b := record.NewBuilder(nextBatch(log))
		key, value := s.Encode()
		if err := b.Append(r.point.TimeMs, key, value, nil); err != nil {
			return err
		}
		if _, err := log.AppendAsFollower(b.Bytes()); err != nil {
			return err
		}
	}
	return nil
}
