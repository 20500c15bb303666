package metadata

import (
	"cmp"
	"iter"
	"strings"

	"tidemark/internal/base/ordered"
	"tidemark/internal/kafka"
)

// Image is the state of the cluster after a prefix of the metadata log. It
// never changes; make the next one with a [Delta]. The zero value is not valid,
// begin with [NewImage].
type Image struct {
	offset      int64
	epoch       int32
	timestampMs int64

	features       ordered.Map[string, int16]
	brokers        ordered.Map[int32, *Broker]
	controllers    ordered.Map[int32, *Controller]
	topicIDs       ordered.Map[string, kafka.UUID]
	collisions     ordered.Map[string, []string] // names with a period or an underscore, by metricName
	topics         ordered.Map[kafka.UUID, *Topic]
	numPartitions  int
	configs        ordered.Map[ConfigResource, Config]
	nextProducerID int64 // -1 before the first block
	migration      int8  // the state of a migration from ZooKeeper

	quotas ordered.Map[string, *ClientQuota]
	acls   aclSet
	scram  ordered.Map[scramKey, *UserScramCredentialRecord]
	tokens ordered.Map[string, *DelegationTokenRecord]
}

// NewImage returns the image of an empty log.
func NewImage() *Image {
	return &Image{
		offset: -1, epoch: -1, timestampMs: -1, nextProducerID: -1,
		features:    ordered.New[string, int16](strings.Compare),
		brokers:     ordered.New[int32, *Broker](cmp.Compare[int32]),
		controllers: ordered.New[int32, *Controller](cmp.Compare[int32]),
		topicIDs:    ordered.New[string, kafka.UUID](strings.Compare),
		collisions:  ordered.New[string, []string](strings.Compare),
		topics:      ordered.New[kafka.UUID, *Topic](kafka.UUID.Compare),
		configs:     ordered.New[ConfigResource, Config](ConfigResource.Compare),
		quotas:      ordered.New[string, *ClientQuota](strings.Compare),
		acls:        newACLSet(),
		scram:       ordered.New[scramKey, *UserScramCredentialRecord](scramKey.compare),
		tokens:      ordered.New[string, *DelegationTokenRecord](strings.Compare),
	}
}

// Offset returns the offset of the last record contained, or -1 in an empty image.
func (i *Image) Offset() int64 { return i.offset }

// Epoch returns the quorum's leader epoch of the last record contained, or -1 in an empty image.
func (i *Image) Epoch() int32 { return i.epoch }

// TimestampMs returns the append time of the last batch contained, or -1 in an empty image.
func (i *Image) TimestampMs() int64 { return i.timestampMs }

// Topic returns the topic of that name, or nil.
func (i *Image) Topic(name string) *Topic {
	id, ok := ordered.Get(i.topicIDs, name)
	if !ok {
		return nil
	}
	return i.TopicByID(id)
}

// TopicID returns the id of a topic, or kafka.ZeroUUID if there is none.
func (i *Image) TopicID(name string) kafka.UUID {
	id, _ := ordered.Get(i.topicIDs, name)
	return id
}

// CollidingTopic returns the name of a topic that differs from name only in periods and underscores, so that their
// metric names would collide. It returns "" if there is none.
func (i *Image) CollidingTopic(name string) string {
	if !strings.ContainsAny(name, "._") {
		return ""
	}
	if names, _ := ordered.Get(i.collisions, metricName(name)); len(names) > 0 {
		return names[0]
	}
	return ""
}

// metricName returns a topic's name as it appears in metrics.
func metricName(topic string) string { return strings.ReplaceAll(topic, ".", "_") }

// TopicByID returns the topic of that id, or nil.
func (i *Image) TopicByID(id kafka.UUID) *Topic {
	t, _ := ordered.Get(i.topics, id)
	return t
}

// Topics yields all topics, sorted by name.
func (i *Image) Topics() iter.Seq[*Topic] { return i.TopicsFrom("") }

// TopicsFrom is like Topics, but skips the names before first.
func (i *Image) TopicsFrom(first string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		ordered.From(i.topicIDs, first)(func(_ string, id kafka.UUID) bool { return yield(i.TopicByID(id)) })
	}
}

// NumTopics returns the number of topics.
func (i *Image) NumTopics() int { return ordered.Len(i.topics) }

// NumPartitions returns the number of partitions of all topics.
func (i *Image) NumPartitions() int { return i.numPartitions }

// Broker returns the registration of a broker, or nil.
func (i *Image) Broker(id int32) *Broker {
	b, _ := ordered.Get(i.brokers, id)
	return b
}

// Brokers yields all registered brokers, sorted by id.
func (i *Image) Brokers() iter.Seq[*Broker] { return values(i.brokers) }

// Controller returns the registration of a controller, or nil.
func (i *Image) Controller(id int32) *Controller {
	c, _ := ordered.Get(i.controllers, id)
	return c
}

// Controllers yields all registered controllers, sorted by id.
func (i *Image) Controllers() iter.Seq[*Controller] { return values(i.controllers) }

// Config returns the stored configs of a resource, which may be empty.
func (i *Image) Config(r ConfigResource) Config {
	c, _ := ordered.Get(i.configs, r)
	return c
}

// ConfigResources yields every resource with a stored configuration, sorted by type and name.
func (i *Image) ConfigResources() iter.Seq2[ConfigResource, Config] { return ordered.All(i.configs) }

// Features yields the finalized features with their levels, sorted by name, metadata.version among them. Features at
// level 0 are omitted.
func (i *Image) Features() iter.Seq2[string, int16] { return ordered.All(i.features) }

// FeatureLevel returns the finalized level of a feature, or 0 when it has none.
func (i *Image) FeatureLevel(name string) int16 {
	level, _ := ordered.Get(i.features, name)
	return level
}

// MetadataVersion returns the level of the feature metadata.version, or 0 before the first record.
func (i *Image) MetadataVersion() int16 { return i.FeatureLevel(MetadataVersionFeature) }

// NextProducerID returns the first id of the next producer id block, or -1 when no block was allocated yet (the first
// then begins at 0).
func (i *Image) NextProducerID() int64 { return i.nextProducerID }

// ScramCredential returns the credential of a user for a mechanism (1
// SCRAM-SHA-256, 2 SCRAM-SHA-512), or nil.
func (i *Image) ScramCredential(user string, mechanism int8) *UserScramCredentialRecord {
	c, _ := ordered.Get(i.scram, scramKey{mechanism, user})
	return c
}

// ScramCredentials yields all SCRAM credentials, sorted by mechanism and user.
func (i *Image) ScramCredentials() iter.Seq[*UserScramCredentialRecord] { return values(i.scram) }

// DelegationToken returns the token with that id, or nil.
func (i *Image) DelegationToken(id string) *DelegationTokenRecord {
	token, _ := ordered.Get(i.tokens, id)
	return token
}

// DelegationTokens yields all delegation tokens, sorted by id.
func (i *Image) DelegationTokens() iter.Seq[*DelegationTokenRecord] { return values(i.tokens) }

// ClientQuota returns the quotas of an entity, or nil when it has none.
func (i *Image) ClientQuota(entity []QuotaEntity) *ClientQuota {
	q, _ := ordered.Get(i.quotas, QuotaKey(entity))
	return q
}

// ClientQuotas yields all entities with quotas.
func (i *Image) ClientQuotas() iter.Seq[*ClientQuota] { return values(i.quotas) }

// ClientQuotasSince returns the old and new state of the entities whose quotas have changed since an earlier image.
// Each list omits the entities that have no quotas in that image.
func (i *Image) ClientQuotasSince(earlier *Image) (before, after []*ClientQuota) {
	return ordered.Diff(earlier.quotas, i.quotas)
}

type scramKey struct {
	mechanism int8
	user      string
}

func (k scramKey) compare(o scramKey) int {
	return cmp.Or(cmp.Compare(k.mechanism, o.mechanism), strings.Compare(k.user, o.user))
}

func values[K, V any](t ordered.Map[K, V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		ordered.All(t)(func(_ K, v V) bool { return yield(v) })
	}
}
