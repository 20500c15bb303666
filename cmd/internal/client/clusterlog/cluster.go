// Package clusterlog reads the batches of a running Tidemark or Kafka cluster for the log tools, copy-topic and
// backups. Each [Partition] is a [scan.Source]. It joins no group, commits no offsets and creates no topic.
//
// A read is complete only when a batch or the leader accounts for its last offset; see trailing_gap.go. If compaction
// may have removed records meanwhile, it continues to their replacements; see compaction.go.
//
// A read runs as a stream: a goroutine that asks the leader which offsets may match, fetches them, and stays one
// response ahead of the caller. A stream is written as if it had the leader to itself, and a combiner merges the calls
// of all streams into few requests. A caller that reads one partition after another would still wait several round
// trips for each, so the streams of the following partitions start early; see readAhead.
//
// The consumer of the client library is no substitute. It cannot skip ranges with small fetches, and it hides the
// batches that show where a range ends.
//
// A snapshot is the offsets that a partition had at one time. A pass reads up to the end of one snapshot. An omission
// is a range of offsets that a read has skipped, with the reason.
package clusterlog

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/record"
)

// Options adjust the reads of a cluster. The functions may be nil, and are called on other goroutines.
type Options struct {
	// Timeout limits how long a request is retried. It defaults to default.api.timeout.ms.
	Timeout time.Duration
	// MaxLateness, if set, is how far a timestamp can be behind those of earlier records. It ends the scan of a time range
	// if the leader cannot search. The remaining offsets are an omission.
	MaxLateness *time.Duration
	// OnTrailingGap receives the last offsets of a read, [from, to), if the leader confirms that they have no batch.
	OnTrailingGap func(from, to int64, in kafka.TopicPartition)
}

// Cluster is a connection to a cluster. It is safe for concurrent use.
type Cluster struct {
	Options                                     // may be changed before the first read
	largeScan atomic.Pointer[func(bytes int64)] // see [Cluster.OnLargeScan]

	ctx      context.Context
	cancel   context.CancelFunc
	env      *cli.Env
	admin    *cli.Admin
	leaders  *cli.Leaders
	extras   extraClients
	running  sync.WaitGroup
	readers  atomic.Int64 // calls of Partition.Read in progress
	checking atomic.Bool  // checkAll is contacting the leaders

	// These fields describe the cluster at the time of [Connect].
	id        string
	addresses []string
	topics    map[string]*topic

	throttled atomic.Int64 // fetches that wait for the quota

	mu         sync.Mutex
	brokers    map[int32]*broker
	opened     []*Partition
	omissions  []target.Omission
	lastNotice time.Time
}

type topic struct {
	id       kafka.UUID // zero before Kafka 2.8
	internal bool
	policy   *cleanupPolicy // nil until a read needs it; guarded by Cluster.mu
}

// Connect lists the topics of the cluster that the client settings describe. Canceling ctx ends all reads.
func Connect(ctx context.Context, env *cli.Env, settings cli.Properties) (*Cluster, error) {
	return connect(ctx, env, settings, cli.NewAdmin)
}

// ConnectQuietly is like [Connect], but does not warn about unused settings.
func ConnectQuietly(ctx context.Context, env *cli.Env, settings cli.Properties) (*Cluster, error) {
	return connect(ctx, env, settings, cli.NewQuietAdmin)
}

func connect(ctx context.Context, env *cli.Env, settings cli.Properties,
	newAdmin func(*cli.Env, cli.Properties) (*cli.Admin, error)) (*Cluster, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(protocol.KeyFindRanges, 0)
	own := *env
	own.ClientOptions = append([]kgo.Opt{kgo.SoftwareNameAndVersion(protocol.SearchSoftware, cli.Version),
		kgo.MaxVersions(versions), kgo.BrokerMaxReadBytes(record.DefaultMaxBatch)}, env.ClientOptions...)
	admin, err := newAdmin(&own, settings)
	if err != nil {
		return nil, cli.AsFailure(err).WithCauses()
	}
	response, err := cli.Send[*kmsg.MetadataResponse](ctx, admin, "listTopics", kmsg.NewPtrMetadataRequest())
	if err != nil {
		admin.Close()
		return nil, err
	}
	c := &Cluster{env: env, admin: admin, brokers: map[int32]*broker{}, leaders: admin.NewLeaders(response),
		id: cli.OrNull(response.ClusterID), topics: map[string]*topic{}}
	for _, t := range response.Topics {
		c.topics[cli.OrNull(t.Topic)] = &topic{id: t.TopicID, internal: t.IsInternal}
	}
	for _, b := range response.Brokers {
		c.addresses = append(c.addresses, c.leaders.Address(b.NodeID))
	}
	c.Timeout = admin.Timeout()
	c.ctx, c.cancel = context.WithCancel(ctx)
	return c, nil
}

// ID returns the cluster id.
func (c *Cluster) ID() string { return c.id }

// Addresses returns those of the brokers that were up at the time of [Connect].
func (c *Cluster) Addresses() []string { return c.addresses }

// Admin returns the client of the connection, for other requests.
func (c *Cluster) Admin() *cli.Admin { return c.admin }

// Cancel ends all reads, without waiting for them.
func (c *Cluster) Cancel() { c.cancel() }

// Close ends all reads and closes the connections.
func (c *Cluster) Close() {
	c.cancel()
	c.admin.Close()
	c.extras.close()
	c.running.Wait()
}

// Partitions returns the partitions of the topics that the user may describe, sorted by topic and number.
func (c *Cluster) Partitions() []kafka.TopicPartition { return c.leaders.Partitions() }

// IsInternal reports whether a topic is one of Kafka's own, such as __consumer_offsets.
func (c *Cluster) IsInternal(topic string) bool {
	t := c.topics[topic]
	return t != nil && t.internal
}

// Open fixes the offsets of all the given partitions at once. One that is offline, forbidden or unknown has an error
// in its [scan.Info]. The partitions are best read in the given order.
func (c *Cluster) Open(selected []kafka.TopicPartition) []*Partition {
	partitions := c.newPartitions(selected...)
	var opening sync.WaitGroup
	for _, p := range partitions {
		opening.Go(func() {
			info, err := p.newSession().takeSnapshot()
			if err != nil {
				info = &snapshot{Info: scan.Info{TopicID: p.Info().TopicID, Err: p.fail(err)}}
			}
			p.current.Store(info)
		})
	}
	opening.Wait()
	for _, p := range partitions {
		p.readAhead.offsets += p.Info().End - p.Info().Start
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opened = append(c.opened, partitions...)
	return partitions
}

// Reopen is like [Cluster.Open] for a partition that is opened any number of times. It releases the earlier results.
func (c *Cluster) Reopen(tp kafka.TopicPartition) *Partition {
	c.mu.Lock()
	c.opened = slices.DeleteFunc(slices.Clone(c.opened), func(p *Partition) bool { return p.name == tp })
	c.mu.Unlock()
	return c.Open([]kafka.TopicPartition{tp})[0]
}

// OpenAt returns a partition whose topic id and offsets the caller has looked up before it connected.
func (c *Cluster) OpenAt(tp kafka.TopicPartition, info scan.Info) *Partition {
	p, epoch := c.newPartitions(tp)[0], record.NoLeaderEpoch
	if cli.IsRecreated(info.TopicID, p.Info().TopicID) {
		_ = p.fail(ErrRecreated)
	} else if r, err := c.routeTo(tp); err == nil {
		epoch = r.epoch
	}
	p.current.Store(&snapshot{Info: info, known: true, epoch: epoch})
	return p
}

// newPartitions returns partitions whose offsets are not known yet.
func (c *Cluster) newPartitions(names ...kafka.TopicPartition) []*Partition {
	ahead := new(readAhead)
	for i, tp := range names {
		p, info := &Partition{cluster: c, name: tp, readAhead: ahead, position: i}, new(snapshot)
		if t := c.topics[tp.Topic]; t != nil {
			info.TopicID = t.id
		}
		p.current.Store(info)
		ahead.partitions = append(ahead.partitions, p)
	}
	return slices.Clone(ahead.partitions)
}

// Omissions returns what reads have skipped, or failed to read, since the last call.
func (c *Cluster) Omissions() (list []target.Omission) {
	c.mu.Lock()
	defer c.mu.Unlock()
	list, c.omissions = c.omissions, nil
	return list
}

func (c *Cluster) omit(x target.Omission) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.omissions = append(c.omissions, x)
}
