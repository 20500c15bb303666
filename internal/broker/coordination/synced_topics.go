package coordination

import (
	"sync"
	"sync/atomic"

	"tidemark/internal/broker/settings"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

const flushMessagesKey = "flush.messages"

// syncedTopics tells which topics sync each append. Each step of a transaction asks, so it caches the parsed configs.
type syncedTopics struct {
	settings *settings.Live
	image    func() *metadata.Image
	cache    atomic.Pointer[flushCache]
}

type flushCache struct {
	node       *config.Node
	byOverride sync.Map // from a topic's flush.messages, or "" for the default, to the result
}

// has reports whether a topic syncs each append, because its flush.messages is at most 1. Topics with the same override
// share a cache entry, and the cache is dropped when the broker's configs change.
func (s *syncedTopics) has(topic string) bool {
	cache := s.cache.Load()
	if node := s.settings.Node(); cache == nil || cache.node != node {
		cache = &flushCache{node: node}
		s.cache.Store(cache)
	}
	image := s.image()
	override, _ := image.Config(metadata.TopicConfigs(topic)).Get(flushMessagesKey)
	syncs, known := cache.byOverride.Load(override)
	if !known {
		syncs = new(s.settings.Topic(image, topic).Log).SyncsEachAppend()
		cache.byOverride.Store(override, syncs)
	}
	return syncs.(bool)
}
