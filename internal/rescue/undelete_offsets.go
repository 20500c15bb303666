package rescue

import (
	"cmp"
	"fmt"
	"slices"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
	"tidemark/internal/coordinator"
	"tidemark/internal/metadata"
	"tidemark/internal/sorting"
	"tidemark/record"
)

// planOffsets writes the committed offsets again, which the coordinator removed together with the topics.
func (u *undeletion) planOffsets() error {
	configs := topicConfigs(u.node.stored.Image, coordinator.OffsetsTopic)
	for _, f := range liveFolders(u.node.folders, coordinator.OffsetsTopic) {
		lost, err := u.lostCommits(f)
		if err != nil {
			return err
		}
		if len(lost) == 0 {
			continue
		}
		var groups []string
		for _, c := range lost {
			groups = append(groups, c.key.Group)
		}
		change := func() error {
			return u.changeLog(f, configs, f.checkpointed(checkpoint.RecoveryPointFile), func(log *commitlog.Log) error {
				return u.appendCommits(log, lost)
			})
		}
		u.add(step{file: f.path, what: fmt.Sprintf("restore the committed offsets of %q", slices.Compact(groups)),
			do: func() error { return u.withoutCleanMarker(f.dir, change) }})
	}
	return nil
}

// lostCommits returns the offsets that the groups had when the topics were deleted, sorted by group.
func (u *undeletion) lostCommits(f *folder) (lost []commit, err error) {
	latest, removed := latestCommits{}, latestCommits{}
	_, err = u.eachCommit(f, func(c commit) {
		if t := u.byName[c.key.Topic]; t != nil && t.owns(c) {
			latest.put(c)
		} else if t != nil && c.offset == nil && c.position < f.checkpointed(checkpoint.CleanerOffsetFile) {
			removed.put(c)
		}
	})
	for key := range removed {
		if _, found := latest[key]; !found {
			u.warn("compacted", "compaction has removed the offset of group %q in %s-%d; set it with kafka-consumer-groups",
				key.Group, key.Topic, key.Partition)
		}
	}
	for _, c := range latest {
		if c.offset != nil {
			c.key.Topic = u.byName[c.key.Topic].newName
			lost = append(lost, c)
		}
	}
	sorting.By(lost, func(a, b commit) int {
		return cmp.Or(cmp.Compare(a.key.Group, b.key.Group), cmp.Compare(a.position, b.position))
	})
	return lost, err
}

// owns reports whether a record is about this topic and not a namesake, and is no result of the deletion.
func (t *deletedTopic) owns(c commit) bool {
	if c.offset == nil {
		return c.timeMs < t.deletedMs
	}
	if id := metadata.UUID(c.offset.TopicID); id != metadata.ZeroUUID {
		return id == t.id
	}
	return t.deletedMs >= 0 && t.createdMs <= c.timeMs && c.timeMs < t.reusedMs
}

func (u *undeletion) appendCommits(log *commitlog.Log, commits []commit) error {
	for _, c := range commits {
		b := record.NewBuilder(nextBatch(log))
		if err := b.Append(u.Clock().UnixMilli(), c.key.AppendTo(nil), c.offset.AppendTo(nil), nil); err != nil {
			return err
		}
		if _, err := log.AppendAsFollower(b.Bytes()); err != nil {
			return err
		}
	}
	return nil
}
