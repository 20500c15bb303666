package rescue

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/layout"
)

// deletedTopic is a topic that the metadata no longer has.
type deletedTopic struct {
	name    string
	id      kafka.UUID
	configs map[string]string
	states  []*metadata.Partition // indexed by partition
	// The topic was created at createdMs, and another topic reused its name at reusedMs. deletedMs is -1 if the metadata
	// log does not hold the deletion.
	createdMs, deletedMs, reusedMs int64
	hasDirs                        bool

	// exists is set for a topic that is not deleted yet, but must be renamed.
	exists   bool
	replaces *deletedTopic // the existing topic that has newName, or nil

	newName    string
	partitions []deletedPartition
	size       int64
}

// findDeleted returns the deleted topics, sorted by name and deletion time. They come from the history in the metadata
// log, and from directories with a topic id that the metadata does not know.
func (p *planRunner) findDeleted(n *node) ([]*deletedTopic, error) {
	topics, err := p.readDeletions(n.home.path)
	if err != nil {
		return nil, err
	}
	for _, f := range n.partitionDirs {
		if f.id == kafka.ZeroUUID {
			if f.State == layout.Deleted {
				p.warn("no-topic-id", "%s has no readable partition.metadata, so its topic is unknown", f.path)
			}
			continue
		}
		t := topics[f.id]
		if t == nil {
			t = &deletedTopic{name: f.Topic, id: f.id, deletedMs: -1, reusedMs: math.MaxInt64,
				configs: map[string]string{"retention.ms": "-1", "retention.bytes": "-1", "cleanup.policy": "delete"}}
			topics[f.id] = t
		}
		for t.hasDirs = true; len(t.states) <= min(int(f.Partition), maxPartitions); {
			t.states = append(t.states, new(metadata.Partition))
		}
	}
	maps.DeleteFunc(topics, func(id kafka.UUID, _ *deletedTopic) bool { return n.stored.Image.TopicByID(id) != nil })
	return slices.SortedFunc(maps.Values(topics), func(a, b *deletedTopic) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.deletedMs, b.deletedMs), a.id.Compare(b.id))
	}), nil
}

// maxPartitions is the number of partitions whose records are sure to fit into one batch of the metadata log.
const maxPartitions = 50_000

// readDeletions returns the topics whose deletion is still in the metadata log, by id. It also notes when a later topic
// took the name of each.
func (p *planRunner) readDeletions(metadataHome string) (map[kafka.UUID]*deletedTopic, error) {
	topics, unused := map[kafka.UUID]*deletedTopic{}, map[string]*deletedTopic{} // unused: names not yet reused
	created := map[kafka.UUID]int64{}
	_, err := metalog.ReadHistory(p.FS, metadataHome, func(before *metadata.Image, b metadata.Batch) bool {
		for i, r := range b.Records {
			switch r := r.Body.(type) {
			case *metadata.TopicRecord:
				created[r.TopicID] = cmp.Or(created[r.TopicID], b.TimestampMs)
				if t := unused[r.Name]; t != nil {
					t.reusedMs = b.TimestampMs
					delete(unused, r.Name)
				}
			case *metadata.RemoveTopicRecord:
				if t := describeTopic(before, b.Records[:i], r.TopicID); t != nil {
					t.createdMs = created[t.id]
					t.deletedMs = b.TimestampMs
					topics[t.id], unused[t.name] = t, t
				}
			}
		}
		return true
	})
	return topics, adviseRepair(err)
}

// describeTopic returns the state of a topic just before its deletion, or nil. It first applies the records that
// precede the deletion in the same batch.
func describeTopic(before *metadata.Image, earlier []metadata.Record, id kafka.UUID) *deletedTopic {
	delta := metadata.NewDelta(before)
	for _, r := range earlier {
		if r.Body.Kind() != metadata.KindRemoveTopic {
			_ = delta.Replay(r) // an invalid record is reported when the whole batch is replayed
		}
	}
	topic := delta.Image().TopicByID(id)
	if topic == nil {
		return nil
	}
	t := &deletedTopic{name: topic.Name, id: id, configs: topicConfigs(delta.Image(), topic.Name), reusedMs: math.MaxInt64}
	for _, state := range topic.Partitions() {
		t.states = append(t.states, state)
	}
	return t
}
