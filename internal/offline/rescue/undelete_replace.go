package rescue

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
)

// The renamed topic keeps its committed offsets, so a group that committed only there has no offset in the restored
// topic. Its open transactions are aborted unless their commit was already decided. ACLs stay with the name. Tiered and
// internal topics cannot be replaced.

// replaceMarkerDir keeps brokers from starting while a topic is replaced, because it is not a valid partition directory
// name. To free a name, Undelete treats the existing topic as deleted, and restores it under another name with the same
// id. The directories and the metadata cannot change atomically, and a broker that started in between would create
// empty partitions.
const replaceMarkerDir = "unfinished_run_of_tidemark_log_undelete_replace"

// ReplacedTopic describes a topic that is renamed to free its name for a restored one.
type ReplacedTopic struct {
	Type       string `json:"type"` // "replaced"
	Topic      string `json:"topic"`
	TopicID    string `json:"topicId"`
	KeptAs     string `json:"keptAs"`
	Partitions int    `json:"partitions"`
	SizeBytes  int64  `json:"sizeBytes"`
}

// findReplaced returns the existing topic that must be renamed to free the name of t, or nil. selected holds the names
// of all topics that may be restored.
func (u *undeletion) findReplaced(t *deletedTopic, selected map[string]int) *deletedTopic {
	image := u.node.stored.Image
	existing := image.Topic(t.newName)
	if !u.Replace || existing == nil {
		return nil
	}
	newer := &deletedTopic{name: existing.Name, id: existing.ID, configs: topicConfigs(image, existing.Name),
		deletedMs: math.MaxInt64, reusedMs: math.MaxInt64, exists: true, newName: u.KeepAs}
	if t.name == t.newName && t.reusedMs < math.MaxInt64 {
		newer.createdMs = t.reusedMs
	}
	for _, state := range existing.Partitions() {
		newer.states = append(newer.states, state)
	}
	// Without --keep-as, try NAME-newer, NAME-newer-2 and so on, until a name is free.
	for n := 1; u.KeepAs == "" && (n == 1 || selected[newer.newName] > 0 || u.conflict(newer) != ""); n++ {
		newer.newName = newerName(newer.name, n)
	}
	return newer
}

// newerName returns the n-th choice of a name for a replaced topic.
func newerName(name string, n int) string {
	const maxLength = 249
	suffix := "-newer"
	if n > 1 {
		suffix += fmt.Sprint("-", n)
	}
	return name[:min(len(name), maxLength-len(suffix))] + suffix
}

// whyIrreplaceable says what keeps an existing topic from taking its new name, or returns "".
func (u *undeletion) whyIrreplaceable(newer *deletedTopic) string {
	switch {
	case kafka.IsInternalTopic(newer.name) || newer.name == tier.MetadataTopic:
		return "the broker needs the existing topic, so it cannot be renamed"
	case target.IsTiered(newer.configs):
		return "the existing topic has tiered storage, where objects are stored under the topic name"
	case u.conflict(newer) != "":
		return u.conflict(newer) + " conflicts with --keep-as"
	}
	return ""
}

// checkResumed fails unless this run completes the renaming that an interrupted run began. Until then, no broker may
// start.
func (u *undeletion) checkResumed() error {
	for _, f := range u.node.partitionDirs {
		t := u.node.stored.Image.TopicByID(f.id)
		if u.node.replacing == nil || t == nil || t.Name == f.Topic || f.State == layout.Deleted {
			continue
		}
		if len(liveDirs(u.node.byID[kafka.TopicIDPartition{TopicID: f.id, Partition: f.Partition}], t.Name)) == 0 &&
			!slices.ContainsFunc(u.replaced, func(newer *deletedTopic) bool { return newer.id == t.ID }) {
			return fmt.Errorf("%s: an interrupted run began to replace the topic %s: run it again with the same flags",
				f.path, t.Name)
		}
	}
	return nil
}

func (u *undeletion) planBlockStartup() {
	for _, d := range u.node.dirs {
		u.add(step{file: d.file(replaceMarkerDir), what: "prevent brokers from starting", do: func() error {
			if err := u.FS.MkdirAll(d.file(replaceMarkerDir), 0o755); err != nil {
				return err
			}
			return u.FS.SyncDir(d.path)
		}})
	}
}

func (u *undeletion) planUnblockStartup() {
	for _, d := range u.node.dirs {
		u.add(step{file: d.file(replaceMarkerDir), what: "remove it, so that brokers can start again",
			do: func() error { return repair.RemoveDurably(u.FS, d.file(replaceMarkerDir)) }})
	}
}

// planCancelMoves discards the topic's future replicas. A broker would complete them from the restored topic, and then
// replace that topic's logs with them.
func (u *undeletion) planCancelMoves(newer *deletedTopic) {
	for _, part := range newer.partitions {
		for _, f := range u.node.byID[kafka.TopicIDPartition{TopicID: newer.id, Partition: part.to.Partition}] {
			if f.State == layout.Future && f != part.from {
				name := strings.TrimSuffix(f.path, string(layout.Future)) + string(layout.Deleted)
				u.add(step{file: f.path, what: "cancel this unfinished move", do: func() error { return u.rename(f, name) }})
			}
		}
	}
}

// topicRemovalRecords returns the metadata records that free the name of an existing topic. They delete each config
// explicitly. Otherwise, if Kafka replays the removal and the creation in one step, the new topic would inherit the
// configs.
func topicRemovalRecords(newer *deletedTopic) (records []metadata.Record) {
	for _, key := range slices.Sorted(maps.Keys(newer.configs)) {
		records = append(records, metadata.Record{Body: &metadata.ConfigRecord{
			ResourceType: metadata.ResourceTopic, ResourceName: newer.name, Name: key}})
	}
	return append(records, metadata.Record{Body: &metadata.RemoveTopicRecord{TopicID: newer.id}})
}
