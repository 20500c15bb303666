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
)

const (
	minISRKey        = "min.insync.replicas"
	tieredTopicKey   = "remote.storage.enable"
	tieredStorageKey = "remote.log.storage.system.enable"
)

// broker is a registered broker. Of one that is down, only the id, rack and address are known.
type broker struct {
	placement.Broker
	address  string
	configs  configs
	features map[string]int16 // finalized levels
	// ignoresDefaultRate is set before Kafka 3.9, where only a broker's own throttle rate has an effect (KAFKA-10190).
	ignoresDefaultRate bool
	logs               map[partitionID]int64 // sizes
	allLogsKnown       bool
}

// findBroker returns a broker that is down and has no address if the id is not listed.
func findBroker(brokers []*broker, id int32) *broker {
	if i := slices.IndexFunc(brokers, func(b *broker) bool { return b.ID == id }); i >= 0 {
		return brokers[i]
	}
	return &broker{Broker: placement.Broker{ID: id}}
}

// readBrokers returns the brokers without their logs, sorted by id. Once the run owns the journal, the configs are as
// recent as its latest commit.
func (r *runner) readBrokers(ctx context.Context) (brokers []*broker, _ error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	response, err := send[*kmsg.DescribeClusterResponse](ctx, r.client, r.contact, request)
	if err != nil {
		return nil, err
	}
	r.listsFenced = response.Version >= 2
	for _, listed := range response.Brokers {
		b := &broker{address: net.JoinHostPort(listed.Host, strconv.Itoa(int(listed.Port))),
			Broker: placement.Broker{ID: listed.NodeID, Rack: *cmp.Or(listed.Rack, new("")), Alive: !listed.IsFenced}}
		if brokers = append(brokers, b); b.Alive {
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

func (r *runner) readBroker(ctx context.Context, b *broker) error {
	if r.claimed {
		if _, err := r.awaitCommit(ctx, b.ID); err != nil {
			return err
		}
	}
	name := strconv.Itoa(int(b.ID))
	all, err := r.describeConfigs(ctx, b.ID, kmsg.ConfigResourceTypeBroker, []string{name},
		leaderSide.rateKey(), followerSide.rateKey(), cordonKey, tieredStorageKey, config.MembershipKey)
	if err != nil {
		return err
	}
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "tidemark", cli.Version
	versions, err := send[*kmsg.ApiVersionsResponse](ctx, r.client, b.ID, request)
	if err != nil {
		return err
	}
	b.configs, b.features = all[name], map[string]int16{}
	for _, f := range versions.FinalizedFeatures {
		b.features[f.Name] = f.MaxVersionLevel
	}
	b.ignoresDefaultRate = slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.Fetch.Int16() && k.MaxVersion < kafka39Fetch
	})
	return responseError("read the features of broker "+name, versions.ErrorCode, nil)
}

// readLogs fills in a broker's free space, its cordon, and the sizes of some partitions, or of all if ids is empty.
func (c *client) readLogs(ctx context.Context, b *broker, ids []partitionID) error {
	request := kmsg.NewPtrDescribeLogDirsRequest()
	for topic, indexes := range byTopic(ids) {
		request.Topics = append(request.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: topic, Partitions: indexes})
	}
	response, err := send[*kmsg.DescribeLogDirsResponse](ctx, c, b.ID, request)
	if err != nil {
		return err
	}
	b.setLogDirs(response.Dirs)
	return responseError("describe the log directories", response.ErrorCode, nil)
}

func (b *broker) setLogDirs(dirs []kmsg.DescribeLogDirsResponseDir) {
	b.logs, b.allLogsKnown, b.Cordoned = map[partitionID]int64{}, true, true
	for _, d := range dirs {
		if d.ErrorCode != 0 {
			b.allLogsKnown = false
		} else if !d.IsCordoned {
			b.Cordoned = false
			b.UsableBytes += max(d.UsableBytes, 0)
			b.TotalBytes += max(d.TotalBytes, 0)
		}
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				if !p.IsFuture {
					b.logs[partitionID{Topic: t.Topic, Partition: p.Partition}] = p.Size
				}
			}
		}
	}
	// A broker with this membership reports its cordon only to the controller.
	lifted := b.configs.setOn(b.ID, cordonKey) && b.configs.value(cordonKey) == ""
	b.Cordoned = b.Cordoned || b.configs.value(config.MembershipKey) == config.Chosen && !lifted
}

// snapshot is everything that a plan is based on.
type snapshot struct {
	*view
	brokers []*broker
	configs map[string]configs // by topic
	hidden  []string           // topics that have a log or were named, and that the user may not describe
	// restricted is set if the user lacks permission to describe arbitrary topics.
	restricted bool
}

// observe returns a view and reloads the journal. The partitions can be older than the targets, unless fresh is set,
// which costs a commit.
func (r *runner) observe(ctx context.Context, request *kmsg.MetadataRequest, fresh bool, edits ...edit) (*view, error) {
	targets, err := r.reassignments(ctx)
	switch {
	case err != nil:
	case fresh:
		err = r.commit(ctx, edits...)
	case r.claimed:
		err = r.checkOwner(ctx)
	default:
		err = r.readJournal(ctx)
	}
	if err != nil {
		return nil, err
	}
	v, err := r.metadata(ctx, request)
	if err != nil {
		return nil, err
	}
	if v.targets = targets; len(v.denied) > 0 {
		return nil, responseError("describe topic "+v.denied[0], kerr.TopicAuthorizationFailed.Code, nil)
	}
	return v, nil
}

func (r *runner) readJournal(ctx context.Context) error {
	defaults, err := r.defaultsAt(ctx, r.contact)
	if err == nil {
		r.journal = journal{defaults}
	}
	return err
}

func (r *runner) readSnapshot(ctx context.Context) (s *snapshot, _ error) {
	err := r.retry(ctx, func(ctx context.Context) (err error) {
		s = new(snapshot)
		if s.view, err = r.observe(ctx, new(kmsg.MetadataRequest), r.claimed); err != nil {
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
		s.configs, err = r.topicConfigs(ctx, s.topics, minISRKey, tieredTopicKey,
			leaderSide.listKey(), followerSide.listKey())
		if err != nil {
			return err
		}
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

// size returns the size of a partition's largest replica.
func (s *snapshot) size(id partitionID) (size int64) {
	for _, replica := range s.partitions[id].Replicas {
		size = max(size, findBroker(s.brokers, replica).logs[id])
	}
	return size
}

// minISR returns 0 if the topic's configs are unknown, in which case checkMoves rejects its moves.
func (s *snapshot) minISR(topic string) int {
	n, _ := strconv.Atoi(s.configs[topic].value(minISRKey))
	return n
}

// cluster returns the planner's input.
func (s *snapshot) cluster() (c placement.Cluster) {
	for _, b := range s.brokers {
		c.Brokers = append(c.Brokers, b.Broker)
	}
	for id, p := range s.partitions {
		target, pinned := s.targets[id]
		if pinned {
			p.Replicas = target
		}
		c.Partitions = append(c.Partitions, placement.Partition{Topic: id.Topic, Index: id.Partition, Replicas: p.Replicas,
			Leader: p.Leader, ISR: p.ISR, Size: s.size(id), MinISR: s.minISR(id.Topic), Pinned: pinned})
	}
	slices.SortFunc(c.Partitions, func(a, b placement.Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
	})
	return c
}
