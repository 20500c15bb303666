package rescue

import (
	"slices"

	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// A committed offset shows that the records before it existed at the time of the commit, regardless of their
// timestamps.

// readPositions sets logCopy.reached from what the coordinators had stored at the target time.
func (r *asOfRun) readPositions() error {
	byName, byID := map[kafka.TopicPartition]*logCopy{}, map[kafka.TopicIDPartition]*logCopy{}
	for _, c := range r.copies {
		if c.end.offset < c.atMost && !kafka.IsInternalTopic(c.to.Topic) {
			byName[c.to.key()], byID[kafka.TopicIDPartition{TopicID: c.to.id, Partition: c.to.Partition}] = c, c
		}
	}
	for _, c := range r.copies {
		var err error
		switch {
		case c.from == nil || len(byName) == 0:
		case c.to.Topic == kafka.OffsetsTopic:
			err = r.readCommitted(c, byName)
		case c.to.Topic == kafka.ShareStateTopic:
			err = r.readShared(c, byID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reach records the position of a group. Positions beyond the log end are ignored, because clients can commit any
// offset.
func (c *logCopy) reach(offset int64) {
	if offset <= c.atMost {
		c.reached = max(c.reached, offset)
	}
}

// readCommitted reads a partition of __consumer_offsets. A transactional offset commit counts even if the transaction
// was aborted.
func (r *asOfRun) readCommitted(offsets *logCopy, logs map[kafka.TopicPartition]*logCopy) error {
	// Without a topic id or a creation time, a commit may belong to an earlier topic of the same name. Deleting a topic
	// removes its offsets, so only the latest commit counts, and only if no tombstone follows it.
	undated := latestCommits{}
	err := r.eachRecord(offsets.from, func(h record.Header, stored *record.Record) {
		commit, ok := decodeCommit(h, stored)
		c := logs[commit.partition()]
		if !ok || c == nil || stored.Offset >= offsets.end.offset || stored.Timestamp > r.TimeMs {
			return
		}
		switch sinceMs, dated := r.createdMs[c.to.Topic]; {
		case commit.offset != nil && commit.offset.LeaderEpoch > c.epoch:
		case commit.topicID() != kafka.ZeroUUID && c.to.id != kafka.ZeroUUID:
			if commit.topicID() == c.to.id {
				c.reach(commit.offset.Offset)
			}
		case !dated:
			undated.put(commit)
		case commit.offset != nil && commit.timeMs > sinceMs:
			c.reach(commit.offset.Offset)
		}
	})
	for _, commit := range undated {
		if commit.offset != nil {
			logs[commit.partition()].reach(commit.offset.Offset)
		}
	}
	return err
}

// readShared reads a partition of __share_group_state.
func (r *asOfRun) readShared(states *logCopy, logs map[kafka.TopicIDPartition]*logCopy) error {
	return r.eachRecord(states.from, func(_ record.Header, stored *record.Record) {
		state, err := sharestate.Decode(stored.Key, stored.Value)
		c := logs[kafka.TopicIDPartition{TopicID: state.Key.TopicID, Partition: state.Key.Partition}]
		if err != nil || c == nil || stored.Offset >= states.end.offset || stored.Timestamp > r.TimeMs {
			return
		}
		c.reach(state.StartOffset)
		for _, b := range state.Batches {
			c.reach(b.Last + 1)
		}
	})
}

// renewCommits commits the offsets of the copy again, and warns about those that are past the end of a copied log.
func (r *asOfRun) renewCommits() error {
	ends := map[kafka.TopicPartition]int64{}
	for _, c := range r.copies {
		ends[c.to.key()] = c.end.offset
	}
	for _, c := range r.copies {
		if c.to.Topic != kafka.OffsetsTopic {
			continue
		}
		latest := latestCommits{}
		if _, err := r.eachCommit(c.to, latest.put); err != nil {
			return err
		}
		commits := slices.DeleteFunc(latest.sorted(), func(c offsetCommit) bool { return c.offset == nil })
		for _, last := range commits {
			if end, copied := ends[last.partition()]; copied && last.offset.Offset > end {
				r.warn("offset-ahead", "group %q had committed offset %d of %v, but the copy ends at %d; set it with "+
					"kafka-consumer-groups --reset-offsets", last.key.Group, last.offset.Offset, last.partition(), end)
			}
		}
		if len(commits) == 0 {
			continue
		}
		err := r.restoreCommits(c.to, c.configs, commits,
			func(log *commitlog.Log) { c.to.dir.setCheckpoints(c.to.key(), log, c.start) })
		if err != nil {
			return err
		}
	}
	return nil
}
