package settings

import (
	"log/slog"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

// Live holds the configs of a node as they change. It is safe for concurrent use.
type Live struct {
	static *config.Node
	node   atomic.Pointer[config.Node]
	log    *slog.Logger

	topicDefaultsVersion atomic.Int64

	faults     sync.Map    // the texts of the errors that Apply has seen
	summarized atomic.Bool // SummarizeDifferences has logged the errors found at startup
}

// New returns a Live that has only the static configs.
func New(static *config.Node, log *slog.Logger) *Live {
	l := &Live{static: static, log: log}
	l.node.Store(static)
	return l
}

// Static returns the configs that the node was started with.
func (l *Live) Static() *config.Node { return l.static }

// Node returns the effective configs.
func (l *Live) Node() *config.Node { return l.node.Load() }

// Broker returns the broker's part of the effective configs.
func (l *Live) Broker() *config.Broker { return l.Node().Broker() }

// Apply overrides the static configs with the dynamic ones of an image, and adopts the image's feature levels.
func (l *Live) Apply(image *metadata.Image) {
	node, unusable := l.static.WithDynamic(DynamicConfigs(image, l.Broker().NodeID))
	for _, err := range unusable {
		if _, known := l.faults.LoadOrStore(err.Error(), true); !known && l.summarized.Load() {
			l.log.Warn("ignoring an invalid dynamic config", "error", err)
		}
	}
	before := l.node.Swap(node.WithRelease(image.OldestRelease()))
	if !node.SameTopicDefaults(before) {
		l.topicDefaultsVersion.Add(1)
	}
}

// TopicDefaultsVersion counts the changes of broker configs that affect the results of [Live.Topic].
func (l *Live) TopicDefaultsVersion() int64 { return l.topicDefaultsVersion.Load() }

// ApplyAtStartup is like Apply, for the startup checks. It rejects static configs that are invalid at the image's
// feature levels.
func (l *Live) ApplyAtStartup(image *metadata.Image) error {
	l.Apply(image)
	return l.Node().CheckStatic()
}

// DynamicConfigs returns the cluster-wide dynamic broker configs, and the dynamic configs of the given node.
func DynamicConfigs(image *metadata.Image, node int32) (cluster, own map[string]string) {
	self := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(node))}
	return image.Config(metadata.ClusterConfigs).Map(), image.Config(self).Map()
}

// SameDynamicConfigs reports whether both images have the same dynamic configs for a node.
func SameDynamicConfigs(a, b *metadata.Image, node int32) bool {
	clusterA, ownA := DynamicConfigs(a, node)
	clusterB, ownB := DynamicConfigs(b, node)
	return maps.Equal(clusterA, clusterB) && maps.Equal(ownA, ownB)
}

// Topic resolves a topic's configs. Overrides were checked when they were set, but another Kafka version may have
// stored values that are invalid here. They are left out, with a warning.
func (l *Live) Topic(image *metadata.Image, topic string) replica.TopicConfig {
	node := l.Node()
	overrides := image.Config(metadata.TopicConfigs(topic)).Map()
	log, err := node.Topic(overrides)
	if err != nil {
		l.log.Warn("topic has invalid configs; ignoring them", "topic", topic, "error", err)
		log, _ = node.Topic(node.ValidOverrides(overrides))
	}
	log.RemoteStorageEnable = log.RemoteStorageEnable && !config.NeverTiered(topic)
	log.KeyIndex = node.HasKeyIndex(topic)
	return replica.TopicConfig{Log: log, MinInSyncReplicas: int(log.MinInsyncReplicas)}
}
