package clusterlog

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/await"
	"tidemark/internal/kafka"
	"tidemark/record"
)

const (
	// Before this version of Metadata, naming a topic may create it.
	noAutoCreateMetadata = 4
	// Before this version, the leader epochs can be stale during a reassignment. Kafka's clients ignore them too.
	reliableEpochMetadata = 9

	minMetadataAge = 250 * time.Millisecond
	// After nextBrokerDelay without metadata, another broker is asked as well, up to metadataAttempts in all.
	nextBrokerDelay  = 2 * time.Second
	metadataAttempts = 4
)

// metadata holds the current leaders of the topics that existed at the time of [Connect].
type metadata struct {
	topics     map[string]*topic // the map itself never changes
	clusterID  string
	addresses  []string         // of the brokers at that time
	brokers    map[int32]string // the last known address of each broker
	version    int16
	refreshed  time.Time
	refreshing chan struct{} // closed when the refresh ends; nil if there is none
}

type topic struct {
	id       kafka.UUID // zero before Kafka 2.8
	leaders  map[int32]leader
	err      error
	internal bool
	used     bool           // some partition was opened
	policy   *cleanupPolicy // nil until a read needs it
}

// leader is a broker id and a leader epoch. Each is -1 if it is unknown.
type leader struct{ id, epoch int32 }

func newMetadata(response *kmsg.MetadataResponse) metadata {
	m := metadata{topics: map[string]*topic{}, brokers: map[int32]string{}, clusterID: cli.OrNull(response.ClusterID),
		version: response.Version}
	for _, t := range response.Topics {
		m.topics[cli.OrNull(t.Topic)] = &topic{id: t.TopicID, internal: t.IsInternal, leaders: map[int32]leader{}}
	}
	m.update(response)
	for _, b := range response.Brokers {
		m.addresses = append(m.addresses, m.brokers[b.NodeID])
	}
	return m
}

func (m *metadata) update(response *kmsg.MetadataResponse) {
	for _, b := range response.Brokers {
		m.brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	for _, described := range response.Topics {
		t := m.topics[cli.OrNull(described.Topic)]
		if t == nil {
			continue
		}
		t.err = kerr.ErrorForCode(described.ErrorCode)
		if isRecreated(t.id, described.TopicID) {
			t.err = ErrRecreated
		} else if described.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			t.err = errTopicDeleted
		}
		for _, p := range described.Partitions {
			if response.Version < reliableEpochMetadata {
				p.LeaderEpoch = record.NoLeaderEpoch
			}
			if p.LeaderEpoch < 0 || p.LeaderEpoch >= t.leaders[p.Partition].epoch { // a broker's metadata may be behind
				t.leaders[p.Partition] = leader{p.Leader, p.LeaderEpoch}
			}
		}
	}
}

func isRecreated(before, now kafka.UUID) bool {
	return before != now && before != kafka.ZeroUUID && now != kafka.ZeroUUID
}

// A route is where the requests for a partition go.
type route struct {
	*broker
	epoch int32
}

func (c *Cluster) routeTo(tp kafka.TopicPartition) (route, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.metadata.topics[tp.Topic]
	if t == nil {
		return route{}, errUnknownTopic
	}
	l, known := t.leaders[tp.Partition]
	switch {
	case t.err != nil:
		return route{}, t.err
	case !known || l.id < 0:
		return route{}, errOffline
	case c.brokers[l.id] == nil:
		c.brokers[l.id] = newBroker(c, l.id)
	}
	return route{c.brokers[l.id], l.epoch}, nil
}

func (c *Cluster) addressOf(broker int32) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.metadata.brokers[broker]
}

// refreshMetadata tries to update the leaders. Concurrent calls share one request.
func (c *Cluster) refreshMetadata(ctx context.Context) {
	if done := c.startRefresh(); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// startRefresh returns a channel that is closed when the refresh ends, or nil if the metadata is recent.
func (c *Cluster) startRefresh() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := &c.metadata
	if m.refreshing == nil && time.Since(m.refreshed) >= minMetadataAge {
		var topics []kmsg.MetadataRequestTopic
		for name, t := range m.topics {
			if t.used && m.version >= noAutoCreateMetadata {
				topics = append(topics, kmsg.MetadataRequestTopic{Topic: &name})
			}
		}
		m.refreshing = make(chan struct{})
		c.running.Go(func() {
			response := c.requestMetadata(topics)
			c.mu.Lock()
			defer c.mu.Unlock()
			if response != nil {
				m.update(response)
			}
			close(m.refreshing)
			m.refreshing, m.refreshed = nil, time.Now()
		})
	}
	return m.refreshing
}

// requestMetadata returns the first response, or nil after a failure. The client library picks the brokers in turn, so
// the first attempt may go to the very broker that has stopped responding.
func (c *Cluster) requestMetadata(topics []kmsg.MetadataRequestTopic) *kmsg.MetadataResponse {
	waiting, cancel := context.WithCancel(c.ctx)
	defer cancel()
	responses := make(chan *kmsg.MetadataResponse, metadataAttempts)
	for i := range metadataAttempts {
		c.running.Go(func() {
			if i > 0 && !await.Sleep(waiting, time.Duration(i)*nextBrokerDelay) {
				return
			}
			response, err := (&kmsg.MetadataRequest{Topics: topics}).RequestWith(waiting, c.admin.Client())
			if err != nil {
				response = nil
			}
			responses <- response
		})
	}
	return <-responses
}
