package target

import (
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/vfs"
)

// Settings provides topic configs. In order of precedence they come from the overrides, the topic and dynamic
// broker configs in the metadata log, the broker's properties, and Kafka's defaults.
type Settings struct {
	node       *config.Node
	properties map[string]string // as given
	overrides  map[string]string
	near       []string // log directories to search for the metadata log
	fsys       vfs.FS

	mu     sync.Mutex
	stored map[string]*Metadata // by log directory
}

// NewSettings takes the content of a server.properties and topic configs that apply to every topic. Both may be nil.
// The error names the invalid key or value.
func NewSettings(fsys vfs.FS, properties, overrides map[string]string) (*Settings, error) {
	static := maps.Clone(properties)
	if static == nil {
		static = make(map[string]string)
	}
	if static["node.id"] == "" {
		static["node.id"] = "0"
	}
	config.FillStandalone(static)
	node, err := config.NewNodeOfAnyRelease(static)
	if err != nil {
		return nil, err
	}
	if _, err := node.Topic(overrides); err != nil {
		return nil, err
	}
	return &Settings{
		node: node, properties: properties, overrides: overrides, fsys: fsys, stored: make(map[string]*Metadata),
	}, nil
}

// Topic returns the config of a target's topic, and the keys that the metadata log or the overrides set.
func (s *Settings) Topic(t Target) (commitlog.Config, map[string]string) {
	if t.OnlyInBucket() {
		return s.TopicWith(t.Remote.Configs)
	}
	if t.LogDir == "" || t.IsMetadata() || t.Configs != nil {
		return s.TopicWith(t.Configs)
	}
	m := s.Metadata(t.LogDir)
	known, found := m.topics.Load(t.Topic)
	if !found {
		known, _ = m.topics.LoadOrStore(t.Topic, s.storedTopic(m, t.Topic))
	}
	return known.(topicConfig).config, maps.Clone(known.(topicConfig).set)
}

func (s *Settings) storedTopic(m *Metadata, topic string) topicConfig {
	cfg, own := s.resolve(m.node, m.Image.Config(metadata.TopicConfigs(topic)).Map())
	cfg.RemoteStorageEnable = cfg.RemoteStorageEnable && !config.NeverTiered(topic)
	set := m.node.DynamicTopicDefaults()
	maps.Copy(set, own)
	return topicConfig{cfg, set}
}

// TopicWith is like Topic, for a topic with the given configs in place of those in the metadata log.
func (s *Settings) TopicWith(stored map[string]string) (commitlog.Config, map[string]string) {
	return s.resolve(s.node, stored)
}

func (s *Settings) resolve(node *config.Node, stored map[string]string) (commitlog.Config, map[string]string) {
	set := make(map[string]string)
	maps.Copy(set, stored)
	maps.Copy(set, s.overrides)
	cfg, err := node.Topic(set)
	if err != nil { // another version of Kafka has stored a value that the broker would ignore too
		set = node.ValidOverrides(set)
		if cfg, err = node.Topic(set); err != nil {
			cfg = commitlog.DefaultConfig()
		}
	}
	return cfg, set
}

// TopicID looks up the topic's id in the metadata log.
func (s *Settings) TopicID(t Target) (id kafka.UUID, ok bool) {
	if t.LogDir == "" {
		return id, false
	}
	topic := s.Metadata(t.LogDir).Image.Topic(t.Topic)
	if topic == nil {
		return id, false
	}
	return topic.ID, true
}

// Replicas returns the number of a partition's replicas in the metadata log, or 0 if it is unknown.
func (s *Settings) Replicas(t Target) int {
	topic := s.Metadata(t.LogDir).Image.Topic(t.Topic)
	if topic == nil || topic.Partition(t.Partition) == nil {
		return 0
	}
	return len(topic.Partition(t.Partition).Replicas)
}

// OnlyTidemarkServes reports whether the metadata log proves that no Kafka serves or last served a target's partition.
// Tidemark's own files prove nothing, because Kafka leaves them in place.
func (s *Settings) OnlyTidemarkServes(t Target) bool {
	if t.LogDir == "" {
		return false
	}
	m := s.Metadata(t.LogDir)
	return m.Complete && m.Image.OnlyTidemarkServes(t.TopicPartition())
}

// IsTiered reports whether a topic's configs enable remote storage.
func IsTiered(set map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(set["remote.storage.enable"]), "true")
}

// MaybeTiered reports whether a log with unknown configs may be tiered. Kafka lists every tiered log in the
// checkpoint of log start offsets, but other logs only if their first segment starts before the log start.
func (s *Settings) MaybeTiered(t Target, starts checkpoint.Offsets) bool {
	_, listed := starts[t.TopicPartition()]
	return listed && !s.Metadata(t.LogDir).Complete
}

// Tiered returns a function that reports whether a target is tiered, and whether that is certain. A partition with
// unknown configs counts as tiered unless the log start offset checkpoint rules that out.
func (s *Settings) Tiered() func(t Target) (tiered, sure bool) {
	starts := map[string]checkpoint.Offsets{}
	return func(t Target) (tiered, sure bool) {
		if IsTiered(s.overrides) || IsTiered(s.ClusterImage(t.LogDir).Config(metadata.TopicConfigs(t.Topic)).Map()) {
			return true, true
		}
		if t.LogDir == "" {
			return true, false
		}
		if _, read := starts[t.LogDir]; !read && !s.Metadata(t.LogDir).Complete {
			starts[t.LogDir], _ = checkpoint.ReadOffsets(s.fsys, filepath.Join(t.LogDir, checkpoint.LogStartOffsetFile))
		}
		return s.MaybeTiered(t, starts[t.LogDir]), s.Metadata(t.LogDir).Complete
	}
}

// SeveralDirs reports whether the broker's configuration lists more than one log directory. If it lists none, known is
// false.
func (s *Settings) SeveralDirs() (several, known bool) {
	dirs := s.properties["log.dirs"] + s.properties["log.dir"]
	return strings.Contains(dirs, ",") || s.properties["metadata.log.dir"] != "", dirs != ""
}

// Node returns the broker's static configuration.
func (s *Settings) Node() *config.Node { return s.node }

// TieredStorage returns the broker's tiered storage settings.
func (s *Settings) TieredStorage() config.TieredStorage { return s.node.TieredStorage() }

// CleanerOff reports whether the settings of a target's broker turn compaction off.
func (s *Settings) CleanerOff(t Target) bool {
	broker := s.node.Broker()
	if t.LogDir != "" {
		broker = s.Metadata(t.LogDir).node.Broker()
	}
	return !broker.LogCleanerEnable || broker.LogCleanerThreads == 0
}

// OffsetsRetention returns how long the broker keeps the offsets of a group without members.
func (s *Settings) OffsetsRetention() time.Duration { return s.node.Broker().Groups.OffsetsRetention }

// HasProperties reports whether the broker's properties were given. Without them, its defaults are only assumed.
func (s *Settings) HasProperties() bool { return len(s.properties) > 0 }
