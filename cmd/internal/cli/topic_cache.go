package cli

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
)

// topicCache holds the latest metadata that an Admin has received for each topic. It answers only positively: that a
// topic, a partition or a leader is missing always comes from a new response.
type topicCache struct {
	mu      sync.Mutex
	byName  map[string]Topic
	names   map[kafka.UUID]string
	version int16 // of the responses; 0 before the first
}

// replace stores a response that lists all topics.
func (c *topicCache) replace(response *kmsg.MetadataResponse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byName, c.names, c.version = map[string]Topic{}, map[kafka.UUID]string{}, response.Version
	for _, t := range response.Topics {
		c.add(t)
	}
}

// update stores a response to a request for named topics.
func (c *topicCache) update(response *kmsg.MetadataResponse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range response.Topics {
		delete(c.names, c.byName[OrNull(t.Topic)].TopicID)
		delete(c.byName, OrNull(t.Topic))
		if t.ErrorCode == 0 || Retriable(t.ErrorCode) && t.ErrorCode != CodeUnknownTopic {
			c.add(t)
		}
	}
}

func (c *topicCache) add(t Topic) {
	if t.Topic != nil {
		c.byName[*t.Topic], c.names[t.TopicID] = t, *t.Topic
	}
}

// topicsOf returns the cached topics of the partitions, and the names of those for which a partition or its leader is
// unknown.
func (c *topicCache) topicsOf(partitions []Partition) (topics map[string]Topic, incomplete []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	topics = map[string]Topic{}
	hasLeader := map[Partition]bool{}
	for _, p := range partitions {
		if _, seen := topics[p.Topic]; !seen {
			if t, ok := c.byName[p.Topic]; ok {
				topics[p.Topic] = t
				for _, known := range t.Partitions {
					hasLeader[Partition{Topic: p.Topic, ID: known.Partition}] = known.Leader >= 0
				}
			}
		}
		if !hasLeader[Partition{Topic: p.Topic, ID: p.ID}] {
			incomplete = append(incomplete, p.Topic)
		}
	}
	slices.Sort(incomplete)
	return topics, slices.Compact(incomplete)
}

func (c *topicCache) namesOf(ids []kafka.UUID) (names map[kafka.UUID]string, complete bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	names, complete = map[kafka.UUID]string{}, true
	for _, id := range ids {
		if name, ok := c.names[id]; ok {
			names[id] = name
		} else {
			complete = false
		}
	}
	return names, complete
}

// canUpdate reports whether the cache has a full response, from a broker that describes a topic without creating it.
func (c *topicCache) canUpdate() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.version >= noAutoCreateMetadata
}

// TopicsOf returns, by name, the topics of the given partitions that exist. It sends no request if an earlier response
// had a leader for each partition. So a leader may be outdated, which [Admin.ListOffsets] corrects by itself. A caller
// that waits for a change uses [Admin.Topics].
func (a *Admin) TopicsOf(ctx context.Context, partitions []Partition) (map[string]Topic, error) {
	topics, incomplete := a.topics.topicsOf(partitions)
	if len(incomplete) == 0 {
		return topics, nil
	}
	if err := a.refreshTopics(ctx, incomplete); err != nil {
		return nil, err
	}
	topics, _ = a.topics.topicsOf(partitions)
	return topics, nil
}

// refreshTopics requests only the named topics if it can, because an offline partition is refreshed on every use.
func (a *Admin) refreshTopics(ctx context.Context, names []string) error {
	if !a.topics.canUpdate() {
		_, err := a.Topics(ctx)
		return err
	}
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := Send[*kmsg.MetadataResponse](ctx, a, "listTopics", request)
	if err == nil {
		a.topics.update(response)
	}
	return err
}

// NamesOf returns the names of those topic ids that the cluster knows. It sends no request if an earlier response had
// them all, because the name of an id never changes.
func (a *Admin) NamesOf(ctx context.Context, ids []kafka.UUID) (map[kafka.UUID]string, error) {
	names, complete := a.topics.namesOf(ids)
	if complete {
		return names, nil
	}
	if _, err := a.Topics(ctx); err != nil {
		return nil, err
	}
	names, _ = a.topics.namesOf(ids)
	return names, nil
}
