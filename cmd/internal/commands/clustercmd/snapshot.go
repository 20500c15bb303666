package clustercmd

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/placement"
	"tidemark/internal/base/lists"
	"tidemark/internal/config"
	"tidemark/internal/kafka/protocol"
)

const (
	minISRKey        = "min.insync.replicas"
	tieredTopicKey   = "remote.storage.enable"
	tieredStorageKey = "remote.log.storage.system.enable"
	deleteDelayKey   = "log.segment.delete.delay.ms"
)

// broker is a registered broker. Of one that is down, only the id, rack and address are known.
type broker struct {
	placement.Broker
	address  string
	configs  configs
	features map[string]int16 // finalized levels
	// ignoresDefaultRate is set before Kafka 3.9, where only a broker's own throttle rate has an effect (KAFKA-10190).
	ignoresDefaultRate bool
	isTidemark         bool

	dirs         []*logDir
	logs         map[partitionID]replicaLog
	allLogsKnown bool  // no directory has failed
	unplaced     int64 // bytes of new replicas whose directory is not known yet
}

// findBroker returns a broker that is down and has no address if the id is not listed.
func findBroker(brokers []*broker, id int32) *broker {
	if i := slices.IndexFunc(brokers, func(b *broker) bool { return b.ID == id }); i >= 0 {
		return brokers[i]
	}
	return &broker{Broker: placement.Broker{ID: id}}
}

// listBrokers is readBrokers with retries.
func (r *runner) listBrokers(ctx context.Context) (brokers []*broker, _ error) {
	err := r.retry(ctx, func(ctx context.Context) (err error) {
		brokers, err = r.readBrokers(ctx)
		return err
	})
	return brokers, err
}

// readBrokers returns the brokers without their logs, sorted by id.
func (r *runner) readBrokers(ctx context.Context) (brokers []*broker, _ error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	response, err := cli.Try[*kmsg.DescribeClusterResponse](ctx, r.broker(r.contact), request)
	if err != nil {
		return nil, err
	}
	r.listsFenced = response.Version >= 2
	for _, listed := range response.Brokers {
		b := &broker{address: net.JoinHostPort(listed.Host, strconv.Itoa(int(listed.Port))),
			Broker: placement.Broker{ID: listed.NodeID, Rack: *cmp.Or(listed.Rack, new("")), Alive: !listed.IsFenced}}
		brokers = append(brokers, b)
		if b.Alive {
			if err := r.readBroker(ctx, b); err != nil {
				return nil, err
			}
		}
	}
	slices.SortFunc(brokers, func(a, b *broker) int { return cmp.Compare(a.ID, b.ID) })
	return brokers, responseError("list the brokers", response.ErrorCode, response.ErrorMessage)
}

// unregistered reports whether a broker is certain not to be registered.
func (r *runner) unregistered(b *broker) bool { return r.listsFenced && b.address == "" }

// kafka39Fetch is the version of Fetch that Kafka 3.9 introduced.
const kafka39Fetch = 17

func (r *runner) readBroker(ctx context.Context, b *broker) (err error) {
	if r.access >= readConfigs {
		b.configs, err = r.brokerConfigs(ctx, b.ID, b.ID, leaderSide.rateKey(), followerSide.rateKey(),
			cordonKey, tieredStorageKey, deleteDelayKey, config.MembershipKey)
		if err != nil {
			return err
		}
	}
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = protocol.SearchSoftware, cli.Version // for isTidemark
	versions, err := cli.Try[*kmsg.ApiVersionsResponse](ctx, r.broker(b.ID), request)
	if err != nil {
		return err
	}
	b.features = map[string]int16{}
	for _, f := range versions.FinalizedFeatures {
		b.features[f.Name] = f.MaxVersionLevel
	}
	b.ignoresDefaultRate = slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.Fetch.Int16() && k.MaxVersion < kafka39Fetch
	})
	b.isTidemark = slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == protocol.KeyFindRanges
	})
	return responseError("read the features of broker "+brokerResource(b.ID), versions.ErrorCode, nil)
}

// snapshot is everything that a plan or a poll is based on. In a poll, it has only the brokers that responded.
type snapshot struct {
	*view
	brokers []*broker
	configs map[string]configs // by topic
	hidden  []string           // topics that have a log or were named, and that the user may not describe
	// restricted is set if the user lacks permission to describe arbitrary topics.
	restricted   bool
	earlierSizes map[partitionID]int64 // for partitions that no broker has reported
}

// observe returns a view and reloads the journal. The partitions can be older than the reassignments.
func (r *runner) observe(ctx context.Context, request *kmsg.MetadataRequest) (*view, error) {
	running, err := r.reassignments(ctx)
	switch {
	case err != nil:
	case r.claimed:
		err = r.checkOwner(ctx)
	default:
		r.journal, err = r.readJournal(ctx)
	}
	if err != nil {
		return nil, err
	}
	v, err := r.metadata(ctx, request)
	if err != nil {
		return nil, err
	}
	v.running = running
	if len(v.denied) > 0 {
		return nil, responseError("describe topic "+v.denied[0], kerr.TopicAuthorizationFailed.Code, nil)
	}
	return v, nil
}

func (r *runner) readJournal(ctx context.Context) (j journal, err error) {
	if r.access >= readConfigs {
		j.configs, err = r.brokerConfigs(ctx, r.contact, clusterDefault)
	}
	return j, err
}

// readTopics returns a snapshot of all topics, without brokers.
func (r *runner) readTopics(ctx context.Context) (s *snapshot, err error) {
	s = new(snapshot)
	if s.view, err = r.observe(ctx, new(kmsg.MetadataRequest)); err == nil {
		s.configs, err = r.topicConfigs(ctx, s.topics, minISRKey, tieredTopicKey,
			leaderSide.listKey(), followerSide.listKey())
	}
	return s, err
}

func (r *runner) readSnapshot(ctx context.Context) (s *snapshot, _ error) {
	err := r.retry(ctx, func(ctx context.Context) (err error) {
		if s, err = r.readTopics(ctx); err != nil {
			return err
		}
		if s.brokers, err = r.readBrokers(ctx); err != nil {
			return err
		}
		for _, b := range filter(s.brokers, func(b *broker) bool { return b.Alive }) {
			if err := r.readLogs(ctx, b, nil); err != nil {
				return err
			}
		}
		s.countRunning()
		return r.findHidden(ctx, s)
	})
	return s, err
}

// findHidden relies on DescribeLogDirs, which lists topics regardless of the permissions on them. A log without
// metadata can also belong to a deleted topic, which a request by name tells apart.
func (r *runner) findHidden(ctx context.Context, s *snapshot) error {
	probe := "permission-check-" + r.id
	names := map[string]bool{probe: true}
	for _, topic := range r.topics {
		names[topic] = true
	}
	for _, b := range s.brokers {
		for id := range b.logs {
			if _, visible := s.partitions[id]; !visible {
				names[id.Topic] = true
			}
		}
	}
	v, err := r.metadata(ctx, metadataRequest(slices.Collect(maps.Keys(names))))
	if err == nil {
		s.hidden, s.restricted = lists.Without(v.denied, []string{probe}), len(v.denied) > 0
	}
	return err
}

// size returns the local size of a partition's largest replica, apart from those that are being added.
func (s *snapshot) size(id partitionID) int64 {
	replicas := s.partitions[id].Replicas
	if s.running.has(id) {
		replicas = s.running[id].From
	}
	size := int64(-1)
	for _, replica := range replicas {
		if log, found := findBroker(s.brokers, replica).logs[id]; found {
			size = max(size, log.size)
		}
	}
	if size < 0 {
		return s.earlierSizes[id]
	}
	return size
}

// unmeasured returns those of a move's destinations and leader that have not reported their log directories. A missing
// leader has the id -1.
func (s *snapshot) unmeasured(m move) []int32 {
	needed := adding(m)
	if p, known := s.partitions[idOf(m)]; known && len(needed) > 0 {
		needed = append(needed, p.Leader)
	}
	return filter(needed, func(id int32) bool { return !findBroker(s.brokers, id).Alive })
}

// minISR returns 0 if the topic's configs are unknown.
func (s *snapshot) minISR(topic string) int {
	n, _ := strconv.Atoi(s.configs[topic].value(minISRKey))
	return n
}

// cluster returns the planner's input.
func (s *snapshot) cluster() (c placement.Cluster) {
	for _, b := range s.brokers {
		b.Volumes = b.volumes()
		c.Brokers = append(c.Brokers, b.Broker)
	}
	for id, p := range s.partitions {
		m, pinned := s.running[id]
		if pinned {
			p.Replicas = m.To
		}
		c.Partitions = append(c.Partitions, placement.Partition{Topic: id.Topic, Index: id.Partition, Replicas: p.Replicas,
			Leader: p.Leader, ISR: p.ISR, Size: s.size(id), MinISR: s.minISR(id.Topic), Pinned: pinned})
	}
	slices.SortFunc(c.Partitions, func(a, b placement.Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
	})
	return c
}
