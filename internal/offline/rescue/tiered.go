package rescue

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"tidemark/internal/human"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/logdir"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/state"
	"tidemark/record"
)

// A broker deletes the remote segments listed in its __remote_log_metadata as soon as its own logs do not need them.
// Two nodes with the same records in that topic must therefore never share a bucket.

const tieredKey = "remote.storage.enable"

// disableTiering disables tiered storage for a topic in the copy, and reports whether some of its records may be only
// in remote storage. The copy has no __remote_log_metadata either, so a broker on it knows none of the source's
// objects.
func (r *asOfRun) disableTiering(t *metadata.Topic) bool {
	then := topicConfigs(r.pastMetadata.Image, t.Name)
	if target.IsTiered(then) {
		r.changes = append(r.changes, metadata.Record{Body: &metadata.ConfigRecord{
			ResourceType: metadata.ResourceTopic, ResourceName: t.Name, Name: tieredKey}})
		r.warn("tiered", "topic %s has no tiered storage in the copy, so that no broker there deletes the source's "+
			"remote segments", t.Name)
	}
	return target.IsTiered(then) || r.everTiered[t.Name]
}

// noteTiered finds the topics that were ever tiered, even after the target time.
func (r *asOfRun) noteTiered() (err error) {
	r.everTiered = map[string]bool{}
	remote, err := r.readRemote(r.node)
	for _, id := range remote.Partitions() {
		r.everTiered[id.Topic] = true
	}
	if r.node.stored != nil {
		for _, name := range tieredTopics(r.node.stored.Image) {
			r.everTiered[name] = true
		}
	}
	return err
}

// checkRemotePart reports the records that a copy lacks because they are remote.
func (r *asOfRun) checkRemotePart(c *logCopy, l *storedLog) error {
	line, listed := c.from.dir.checkpoints[checkpoint.LogStartOffsetFile][c.from.key()]
	if listed && r.pastMetadata == nil {
		c.tiered = c.tiered || logdir.StartsInTier(l.fs, c.from.path, line)
	}
	epochs, err := l.epochs()
	if first := l.FirstBaseOffset(); c.tiered && len(epochs) > 0 && epochs[0].StartOffset < first {
		r.warnIncomplete("tiered", "%v: the copy lacks the offsets %d to %d, which are only in remote storage; tidemark "+
			"log cat and export read them from the source with --config", c.to.key(), epochs[0].StartOffset, first-1)
	}
	return err
}

// dropRemotePart disables tiered storage for a log, so that the log and its leader epochs start at the first local
// segment.
func dropRemotePart(log *commitlog.Log) {
	c := log.Config()
	c.RemoteStorageEnable = false
	log.UpdateConfig(c)
}

func tieredTopics(image *metadata.Image) (names []string) {
	for t := range image.Topics() {
		if target.IsTiered(topicConfigs(image, t.Name)) {
			names = append(names, t.Name)
		}
	}
	return names
}

// readRemote replays the node's replicas of __remote_log_metadata. The table is never nil.
func (p *planRunner) readRemote(n *node) (*state.Table, error) {
	table := state.NewTable()
	for _, f := range liveDirs(n.partitionDirs, tier.MetadataTopic) {
		err := p.eachRecord(f, func(_ record.Header, stored *record.Record) {
			if r, err := state.Decode(stored.Value); err == nil { // a broker also skips undecodable records
				table.Apply(r)
			}
		})
		if err != nil {
			return table, err
		}
	}
	return table, nil
}

// checkStore rejects new ids for a node with remote segments unless the user confirms, because such a node is usually a
// copy of one that still runs.
func (a *adoption) checkStore() error {
	remote, err := a.readRemote(a.node)
	if err != nil {
		return err
	}
	topics := map[string]bool{}
	for _, id := range remote.Partitions() {
		topics[id.Topic] = true
	}
	if a.node.stored != nil {
		for _, name := range tieredTopics(a.node.stored.Image) {
			topics[name] = true
		}
	}
	names := human.List(slices.Sorted(maps.Keys(topics)))
	switch {
	case len(topics) == 0:
	case !a.OwnStore:
		return fmt.Errorf("the node has topics in remote storage (%s), and two nodes that share remote storage would "+
			"delete each other's segments: add --own-store if the old node will never run again, or if the new one gets "+
			"its own copy of the bucket; or adopt a copy from tidemark log as-of, which has only the local records", names)
	case a.Standalone && a.node.inCluster():
		a.warn("tiered", "this node may hold only a part of %s: before the first startup, check %s with tidemark log "+
			"verify --config", tier.MetadataTopic, names)
	}
	return nil
}

// findRemote loads the remote log metadata. A deleted topic with unknown configs is marked as tiered if it has remote
// segments.
func (u *undeletion) findRemote(topics []*deletedTopic) error {
	if !slices.ContainsFunc(topics, func(t *deletedTopic) bool { return t.hasDirs }) {
		return nil
	}
	var err error
	if u.remote, err = u.readRemote(u.node); err != nil {
		return err
	}
	for _, id := range u.remote.Partitions() {
		for _, t := range topics {
			if t.id == id.TopicID && t.deletedMs < 0 {
				t.configs[tieredKey] = "true"
			}
		}
	}
	return nil
}

// addRemoteTimestamps adds the timestamps of a partition's remote segments, which precede those of the local ones.
func (u *undeletion) addRemoteTimestamps(t *deletedTopic, part *deletedPartition) {
	segments := u.remote.Of(tier.PartitionID{Topic: t.name, TopicID: t.id, Partition: part.to.Partition}).Finished()
	slices.SortFunc(segments, func(a, b tier.Segment) int { return cmp.Compare(a.StartOffset, b.StartOffset) })
	for _, s := range segments {
		if s.EndOffset >= part.start {
			part.records.AddTimestamp(s.MaxTimestamp)
		}
	}
}

// tieredStart returns the log start offset of a tiered log without a checkpoint entry, given its local start offset. It
// warns if remote segments are already gone; Kafka deletes them together with the topic.
func (u *undeletion) tieredStart(t *deletedTopic, f *partitionDir, l *storedLog, start int64) (int64, error) {
	epochs, err := l.epochs()
	if err != nil {
		return 0, err
	}
	first := l.FirstBaseOffset()
	finished := u.remote.Of(tier.PartitionID{Topic: t.name, TopicID: t.id, Partition: f.Partition}).Finished()
	if len(epochs) == 0 { // the broker restores the epochs from the remote segments
		for _, s := range finished {
			start = min(start, s.StartOffset)
		}
		return start, nil
	}
	if epochs[0].StartOffset >= first {
		return start, nil
	}
	start, copied := epochs[0].StartOffset, first
	if pieces := state.Lineage(finished, epochs, l.EndOffset()); len(pieces) > 0 {
		copied = min(first, pieces[0].Segment.StartOffset)
	}
	if copied > start {
		u.warnIncomplete("tiered", "%v: the offsets %d to %d were only in remote storage, and %s no longer lists their "+
			"segments; the broker has probably deleted them with the topic", f.key(), start, copied-1, tier.MetadataTopic)
	}
	return start, nil
}
