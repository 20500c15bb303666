package rescue

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
)

// planOffsets restores the committed offsets that the coordinator removed together with the topics.
func (u *undeletion) planOffsets() error {
	configs := topicConfigs(u.node.stored.Image, kafka.OffsetsTopic)
	for _, f := range liveDirs(u.node.partitionDirs, kafka.OffsetsTopic) {
		lost, err := u.offsetChanges(f)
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
		slices.Sort(groups)
		change := func() error { return u.restoreCommits(f, configs, lost, func(*commitlog.Log) {}) }
		u.add(step{file: f.path, what: fmt.Sprintf("restore the committed offsets of %q", slices.Compact(groups)),
			do: func() error { return u.withoutCleanMarker(f.dir, change) }})
	}
	return nil
}

// offsetHistory holds the records of a partition of __consumer_offsets about the topics of an undeletion.
type offsetHistory struct {
	own       map[*deletedTopic]latestCommits // the last commits of each topic, under its old name
	current   latestCommits                   // the commits under the new names, including pending transactional ones
	compacted latestCommits                   // tombstones whose predecessors are gone
}

func (u *undeletion) readOffsets(f *partitionDir) (offsetHistory, error) {
	h := offsetHistory{map[*deletedTopic]latestCommits{}, latestCommits{}, latestCommits{}}
	byName, newNames := map[string][]*deletedTopic{}, map[string]bool{}
	for _, t := range slices.Concat(u.replaced, u.topics) {
		h.own[t] = latestCommits{}
		byName[t.name] = append(byName[t.name], t)
		newNames[t.newName] = true
	}
	pending, err := u.eachCommit(f, func(c offsetCommit) {
		if newNames[c.key.Topic] {
			h.current.put(c)
		}
		for _, t := range byName[c.key.Topic] {
			if t.owns(c) {
				h.own[t].put(c)
			} else if c.offset == nil && c.position < f.checkpointed(checkpoint.CleanerOffsetFile) {
				h.compacted.put(c)
			}
		}
	})
	for _, commits := range pending {
		for _, c := range commits {
			if newNames[c.key.Topic] {
				h.current.put(c)
			}
		}
	}
	return h, err
}

// offsetChanges returns the records that give each topic exactly the committed offsets that it had. A replaced topic's
// offsets come first, so that they are stored under its new name before the old keys are removed.
//
// A commit under the new name that belongs to another topic gets a tombstone, unless the topic has its own commit for
// that key.
func (u *undeletion) offsetChanges(f *partitionDir) (changes []offsetCommit, err error) {
	h, err := u.readOffsets(f)
	for _, t := range slices.Concat(u.replaced, u.topics) {
		own := latestCommits{}
		for key, c := range h.current {
			foreign := c.topicID() != t.id && (t.replaces != nil || c.topicID() != kafka.ZeroUUID)
			if key.Topic == t.newName && c.offset != nil && foreign {
				own[key] = offsetCommit{key: key, position: c.position}
			}
		}
		for _, c := range h.own[t] {
			if c.offset == nil {
				continue
			}
			c.key.Topic = t.newName
			if t.replaces != nil {
				// Without a topic id, the record's new timestamp would attribute it to the replaced topic.
				c.offset.TopicID = t.id
			}
			own[c.key] = c
		}
		for key := range h.compacted {
			if _, found := h.own[t][key]; !found && key.Topic == t.name && !t.exists {
				u.warn("compacted", "compaction has removed the offset of group %q in %s-%d; set it with "+
					"kafka-consumer-groups", key.Group, key.Topic, key.Partition)
			}
		}
		sorted := slices.Collect(maps.Values(own))
		slices.SortFunc(sorted, func(a, b offsetCommit) int {
			return cmp.Or(cmp.Compare(a.key.Group, b.key.Group), cmp.Compare(a.position, b.position))
		})
		changes = append(changes, sorted...)
	}
	return changes, err
}

// owns reports whether a record belongs to this topic rather than another of the same name, and was not written by the
// deletion.
func (t *deletedTopic) owns(c offsetCommit) bool {
	if c.offset == nil {
		return c.timeMs < t.deletedMs
	}
	if id := c.topicID(); id != kafka.ZeroUUID {
		return id == t.id
	}
	return t.deletedMs >= 0 && t.createdMs <= c.timeMs && c.timeMs < t.reusedMs
}
