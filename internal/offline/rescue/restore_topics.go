package rescue

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/targetconfig"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/state"
)

// RestoredTopic describes a topic in the result of Restore.
type RestoredTopic struct {
	Type       string              `json:"type"` // "restoredTopic"
	Topic      string              `json:"topic"`
	TopicID    string              `json:"topicId"`
	Configs    map[string]string   `json:"configs"`
	Partitions []RestoredPartition `json:"partitions"`
}

// RestoredPartition describes the part of a partition that is in the bucket.
type RestoredPartition struct {
	Partition        int32 `json:"partition"`
	StartOffset      int64 `json:"startOffset"`
	EndOffset        int64 `json:"endOffset"`
	Segments         int   `json:"segments"`
	SizeBytes        int64 `json:"sizeBytes"`
	LargestTimestamp int64 `json:"largestTimestamp"`
	LeaderEpoch      int32 `json:"leaderEpoch"` // the new node's first leader epoch
}

type restoredTopic struct {
	catalog.Topic
	logs      []*restoredLog // indexed by partition, after completeLogs
	writtenMs int64
	hint      *catalog.Catalog // the newest catalog, or nil
	configs   map[string]string
	epoch     int32 // a leader epoch higher than any in the old cluster
}

type restoredLog struct {
	*catalog.Partition
	own          []tier.Segment        // the chosen history only; the node would delete other segments
	passedOver   []tier.Segment        // segments of other histories in the range added by lowerStartOffset
	open         []producerstate.Entry // the producers with an open transaction
	lastProducer int64
	noProducers  error // why the snapshot cannot be used
}

// findTopics chooses the topics to restore. If several share a name or an id, the most recently written one wins.
func (r *restoration) findTopics() error {
	var all []*restoredTopic
	for _, p := range r.found.Logs {
		if name := (catalog.Topic{Name: p.ID.Topic, ID: p.ID.TopicID}); len(all) == 0 || all[len(all)-1].Topic != name {
			all = append(all, &restoredTopic{Topic: name})
		}
		t := all[len(all)-1]
		t.logs, t.writtenMs = append(t.logs, &restoredLog{Partition: p, own: p.Own()}), max(t.writtenMs, p.WrittenMs())
		if p.Catalog != nil && (t.hint == nil || p.Catalog.WrittenMs > t.hint.WrittenMs) {
			t.hint = p.Catalog
		}
	}
	slices.SortStableFunc(all, func(a, b *restoredTopic) int { return cmp.Compare(b.writtenMs, a.writtenMs) })
	for _, t := range all {
		conflict := slices.IndexFunc(r.topics, func(o *restoredTopic) bool { return o.Name == t.Name || o.ID == t.ID })
		switch {
		case conflict >= 0:
			r.warn("earlier-topic", "topic %s (id %v) is omitted, because %v was written later; to restore it instead, "+
				"specify --topic %v", t.Name, t.ID, r.topics[conflict].Topic, t.Topic)
		case config.CheckTopicName(t.Name) != nil || config.NeverTiered(t.Name) || t.ID.Reserved():
			r.warnIncomplete("bad-name", "topic %s (id %v) is omitted, because its name or id is invalid for a tiered topic",
				t.Name,
				t.ID)
		default:
			err := r.completeLogs(t)
			if err == nil {
				err = r.chooseConfigs(t)
			}
			if err != nil {
				return fmt.Errorf("topic %s: %w; --topic selects the others", t.Name, err)
			}
			r.topics = append(r.topics, t)
		}
	}
	if len(r.topics) == 0 {
		return errors.New("no topic in the bucket matches; tidemark log ls lists them")
	}
	for _, pattern := range r.Patterns {
		matches := func(t *restoredTopic) bool { return kafka.MatchesTopic(t.Name, pattern) || t.Topic.String() == pattern }
		if !slices.ContainsFunc(all, matches) {
			return fmt.Errorf("no topic in the bucket matches --topic %s; tidemark log ls lists them", pattern)
		}
	}
	slices.SortFunc(r.topics, func(a, b *restoredTopic) int { return cmp.Compare(a.Name, b.Name) })
	return nil
}

// completeLogs adds the partitions that have no objects, and sets the topic's epoch.
func (r *restoration) completeLogs(t *restoredTopic) error {
	count, epoch := int64(0), int64(0)
	for _, l := range t.logs {
		count = max(count, int64(l.ID.Partition)+1)
		epoch = max(epoch, int64(l.LeaderEpoch))
		if l.Catalog != nil {
			count = max(count, int64(l.Catalog.Partitions))
		}
	}
	if count > maxPartitions || epoch > math.MaxInt32/2 {
		return fmt.Errorf("the bucket reports %d partitions and leader epoch %d, which is not plausible", count, epoch)
	}
	logs := make([]*restoredLog, count)
	for _, l := range t.logs {
		logs[l.ID.Partition] = l
		if r.KeepDeleted {
			l.lowerStartOffset()
		}
	}
	for i, l := range logs {
		if l == nil {
			id := tier.PartitionID{Topic: t.Name, TopicID: t.ID, Partition: int32(i)}
			logs[i] = &restoredLog{Partition: &catalog.Partition{ID: id}}
		}
	}
	t.logs = logs
	t.epoch = int32(epoch) + tier.TakeoverEpochs
	return nil
}

// lowerStartOffset lowers the log start offset as far as the segments go without a gap, and takes the epochs from them.
//
// Each round looks for segments that contain the offset just below the current start, and takes the one from the latest
// leader whose epoch does not exceed the log's first. The other segments in the added range belong to other histories,
// and go to passedOver.
func (l *restoredLog) lowerStartOffset() {
	deleted := l.BelowStart()
	for {
		var best []checkpoint.EpochEntry // epochs of the preceding segment with the latest leader
		for _, s := range l.own {
			if s.StartOffset >= l.StartOffset || s.EndOffset+1 < l.StartOffset {
				continue
			}
			own := slices.DeleteFunc(slices.Clone(s.Epochs), func(e checkpoint.EpochEntry) bool {
				return e.StartOffset >= l.StartOffset
			})
			if len(own) == 0 || len(l.Epochs) > 0 && own[len(own)-1].Epoch > l.Epochs[0].Epoch {
				continue
			}
			own[0].StartOffset = max(own[0].StartOffset, s.StartOffset)
			if best == nil || own[len(own)-1].Epoch > best[len(best)-1].Epoch {
				best = own
			}
		}
		if best == nil {
			break
		}
		l.StartOffset = best[0].StartOffset
		l.Epochs = slices.CompactFunc(append(best, l.Epochs...), func(a, b checkpoint.EpochEntry) bool {
			return a.Epoch == b.Epoch
		})
	}
	l.Pieces = slices.DeleteFunc(state.Lineage(l.own, l.Epochs, l.EndOffset),
		func(p state.Piece) bool { return p.Next <= l.StartOffset })
	own := map[kafka.UUID]bool{}
	for _, s := range l.own {
		own[s.ID] = state.SharedEnd(&s, l.Epochs, l.EndOffset) > s.EndOffset
	}
	l.passedOver = slices.DeleteFunc(deleted, func(s tier.Segment) bool {
		return s.EndOffset < l.StartOffset || own[s.ID]
	})
	// The node deletes known segments of other histories, so leave them out unless the log reads from them.
	for _, piece := range l.Pieces {
		own[piece.Segment.ID] = true
	}
	l.own = slices.DeleteFunc(l.own, func(s tier.Segment) bool { return !own[s.ID] })
}

// kept returns the segments that get remote log metadata. A broker would delete the others.
func (l *restoredLog) kept() []tier.Segment {
	return slices.DeleteFunc(slices.Clone(l.own), func(s tier.Segment) bool { return s.EndOffset < l.StartOffset })
}

// catalogLag is far more than a leader needs to write its catalog after an upload.
const catalogLag = 10 * time.Minute

// outdated reports whether a broker that writes no catalogs (Kafka) has led the topic since its last catalog was
// written.
func (t *restoredTopic) outdated() bool {
	return t.writtenMs > t.hint.WrittenMs+catalogLag.Milliseconds() ||
		slices.ContainsFunc(t.logs, func(l *restoredLog) bool {
			return l.Catalog != nil && l.LeaderEpoch > l.Catalog.LeaderEpoch
		})
}

// clusterSpecificConfigs lists the configs that depend on broker ids or on the number of brokers.
var clusterSpecificConfigs = []string{"min.insync.replicas", "leader.replication.throttled.replicas",
	"follower.replication.throttled.replicas"}

// chooseConfigs sets the topic's configs. It takes a retention limit only from an up-to-date catalog or from the user,
// because the new node's default may differ from the old cluster's.
func (r *restoration) chooseConfigs(t *restoredTopic) error {
	t.configs = map[string]string{}
	why := "its retention was the default of the old brokers"
	if t.hint == nil {
		why = "the bucket has no catalog for it, so its configs are unknown"
	} else {
		t.configs = r.settings.ValidOverrides(maps.Clone(t.hint.Configs))
		if t.outdated() {
			why = "Kafka has led it since its catalog was written, so its configs and partitions may have changed"
			for _, key := range []string{"retention.ms", "retention.bytes", "local.retention.ms", "local.retention.bytes"} {
				delete(t.configs, key)
			}
		}
	}
	if t.hint != nil && t.hint.ClusterID == "" {
		r.warn("no-defaults", "topic %s: its catalog is too old to hold what it inherited from dynamic broker configs; "+
			"specify those with --set", t.Name)
	}
	for _, key := range clusterSpecificConfigs {
		delete(t.configs, key)
	}
	maps.Copy(t.configs, r.Configs)
	t.configs["remote.storage.enable"] = "true"
	defaults, err := r.settings.Topic(nil)
	if err != nil {
		return err
	}
	if _, known := t.configs["retention.ms"]; !known {
		t.configs["retention.ms"] = "-1"
		r.warn("no-retention", "topic %s keeps its records forever, until you set retention.ms: %s", t.Name, why)
		if own, err := r.settings.Topic(t.configs); err == nil && own.Local().RetentionMs < 0 && own.RemoteCopyEnabled() &&
			defaults.RetentionMs >= 0 {
			t.configs["local.retention.ms"] = strconv.FormatInt(defaults.RetentionMs, 10) // keeps the disk from filling up
		}
	}
	if t.hint == nil || t.outdated() {
		r.warn("no-catalog", "topic %s gets %s, which may be too few: %s; check the count before producers start, because "+
			"it decides the partition of each key", t.Name, numFmt.Count(int64(len(t.logs)), "partition"), why)
	}
	if _, known := t.configs["retention.bytes"]; !known {
		t.configs["retention.bytes"] = "-1"
	}
	if _, known := t.configs["cleanup.policy"]; !known {
		t.configs["cleanup.policy"] = "delete"
	}
	if _, err := r.settings.Topic(t.configs); err != nil {
		return fmt.Errorf("%w; correct that with --set", err)
	}
	r.keepOldRecords(t)
	return nil
}

// keepOldRecords turns off the retention limits with which the node would at once delete segments from the bucket.
func (r *restoration) keepOldRecords(t *restoredTopic) {
	var records targetconfig.Records
	for _, l := range t.logs {
		var partition targetconfig.Records
		for _, piece := range l.Pieces {
			partition.AddTimestamp(piece.Segment.MaxTimestamp)
			partition.PartitionBytes += int64(piece.Segment.SizeBytes)
		}
		records.Merge(partition)
	}
	topic := targetconfig.Topic{Configs: effectiveConfigs(r.settings, t.configs), Now: r.Clock()}
	if t.hint != nil && !r.KeepDeleted {
		topic.Source = targetconfig.Source{Configs: effectiveConfigs(r.settings, t.hint.Configs),
			StoppedAt: time.UnixMilli(t.writtenMs)}
	}
	r.keepRecords(t.Name, topic.ToKeep(records), r.Configs).ApplyTo(t.configs)
}

// describe reports a topic, and what the user must know about it before the node starts.
func (r *restoration) describe(t *restoredTopic) {
	out := RestoredTopic{Type: "restoredTopic", Topic: t.Name, TopicID: t.ID.String(), Configs: t.configs}
	below := 0
	for _, l := range t.logs {
		p := RestoredPartition{Partition: l.ID.Partition, StartOffset: l.StartOffset, EndOffset: l.EndOffset,
			Segments: len(l.kept()), LargestTimestamp: -1, LeaderEpoch: t.epoch}
		for _, piece := range l.Pieces {
			p.SizeBytes += int64(piece.Segment.SizeBytes)
			p.LargestTimestamp = max(p.LargestTimestamp, piece.Segment.MaxTimestamp)
		}
		below += len(l.BelowStart())
		out.Partitions = append(out.Partitions, p)
		r.result.Segments += p.Segments
		r.result.SizeBytes += p.SizeBytes
	}
	r.result.Topics++
	r.result.Partitions += len(t.logs)
	r.Report(out)
	if below > 0 {
		r.warn("below-start", "topic %s: the node will ignore %s below the log start offset; --keep-deleted restores "+
			"those that are contiguous with the log", t.Name, numFmt.Count(int64(below), "segment"))
	}
	r.reportCorruption(t)
}
