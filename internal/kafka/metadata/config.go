package metadata

import (
	"cmp"
	"iter"
	"maps"
	"strings"

	"tidemark/internal/base/ordered"
)

// ResourceType is the kind of resource that a config applies to.
type ResourceType int8

// Resource types of configurations.
const (
	ResourceUnknown       ResourceType = 0
	ResourceTopic         ResourceType = 2
	ResourceBroker        ResourceType = 4 // the name is a broker id, or "" for all brokers
	ResourceBrokerLogger  ResourceType = 8 // never stored
	ResourceClientMetrics ResourceType = 16
	ResourceGroup         ResourceType = 32
)

// String returns Kafka's name of the type.
func (t ResourceType) String() string {
	switch t {
	case ResourceTopic:
		return "TOPIC"
	case ResourceBroker:
		return "BROKER"
	case ResourceBrokerLogger:
		return "BROKER_LOGGER"
	case ResourceClientMetrics:
		return "CLIENT_METRICS"
	case ResourceGroup:
		return "GROUP"
	default:
		return "UNKNOWN"
	}
}

// ConfigResource identifies the resource that a config applies to.
type ConfigResource struct {
	Type ResourceType
	Name string
}

// Compare orders resources by type and name.
func (r ConfigResource) Compare(o ConfigResource) int {
	return cmp.Or(cmp.Compare(r.Type, o.Type), strings.Compare(r.Name, o.Name))
}

// TopicConfigs returns the resource of a topic's configuration.
func TopicConfigs(topic string) ConfigResource { return ConfigResource{ResourceTopic, topic} }

// ClusterConfigs is the resource of the configuration that all brokers share.
var ClusterConfigs = ConfigResource{Type: ResourceBroker}

// Config holds the stored configs of one resource, without defaults. It is read-only, and the zero value is empty.
type Config struct {
	entries ordered.Map[string, string]
}

// Get returns the value of a key.
func (c Config) Get(key string) (string, bool) { return ordered.Get(c.entries, key) }

// Len returns the number of keys.
func (c Config) Len() int { return ordered.Len(c.entries) }

// All yields keys and values, sorted by key.
func (c Config) All() iter.Seq2[string, string] { return ordered.All(c.entries) }

// Map returns a copy, never nil.
func (c Config) Map() map[string]string {
	return maps.Collect(c.All())
}

func (c Config) with(key string, value *string) Config {
	if ordered.Len(c.entries) == 0 {
		c.entries = ordered.New[string, string](strings.Compare)
	}
	if value == nil {
		c.entries = ordered.Delete(c.entries, key)
	} else {
		c.entries = ordered.Set(c.entries, key, *value)
	}
	return c
}
