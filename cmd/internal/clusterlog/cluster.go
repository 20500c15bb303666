// Package clusterlog reads the batches of a running Tidemark or Kafka cluster for the log tools. Each [Partition] is a
// [scan.Source]. It joins no group, commits no offsets and creates no topic.
//
// A read runs as a stream: a goroutine that asks the leader which offsets may match, fetches them, and stays one
// response ahead of the caller. A stream is written as if it had the leader to itself, and a combiner merges the calls
// of all streams into few requests. A caller that reads one partition after another would still wait several round
// trips for each, so the streams of the following partitions start early; see readAhead.
//
// The consumer of the client library is no substitute. It cannot skip ranges with small fetches, and it hides the
// batches that show where a range ends.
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
	"tidemark/internal/offline/target"
	"tidemark/record"
)

// Cluster is a connection to a cluster. It is safe for concurrent use.
type Cluster struct {
	ctx      context.Context
	cancel   context.CancelFunc
	env      *cli.Env
	admin    *cli.Admin
	running  sync.WaitGroup
	readers  atomic.Int64 // calls of Partition.Read in progress
	checking atomic.Bool  // see checkAll

	throttled atomic.Int64 // fetches that wait for the quota

	mu         sync.Mutex
	metadata   metadata
	brokers    map[int32]*broker
	opened     []*Partition
	omissions  []target.Omission
	lastNotice time.Time
}

// Connect lists the topics of the cluster that the client settings describe. Canceling ctx ends all reads.
func Connect(ctx context.Context, env *cli.Env, settings cli.Properties) (*Cluster, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(protocol.KeyFindRanges, 0)
	own := *env
	own.ClientOptions = append([]kgo.Opt{kgo.SoftwareNameAndVersion(protocol.SearchSoftware, cli.Version),
		kgo.MaxVersions(versions), kgo.BrokerMaxReadBytes(record.DefaultMaxBatch)}, env.ClientOptions...)
	admin, err := cli.NewAdmin(&own, settings)
	if err != nil {
		return nil, cli.AsFailure(err).WithCauses()
	}
	response, err := cli.Send[*kmsg.MetadataResponse](ctx, admin, "listTopics", kmsg.NewPtrMetadataRequest())
	if err != nil {
		admin.Close()
		return nil, err
	}
	c := &Cluster{env: env, admin: admin, brokers: map[int32]*broker{}, metadata: newMetadata(response)}
	c.ctx, c.cancel = context.WithCancel(ctx)
	return c, nil
}

// Close ends all reads and closes the connections.
func (c *Cluster) Close() {
	c.cancel()
	c.admin.Close()
	c.running.Wait()
}

// Partitions returns the partitions of the topics that the user may describe, sorted by topic and number.
func (c *Cluster) Partitions() (all []kafka.TopicPartition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, t := range c.metadata.topics {
		for number := range t.leaders {
			all = append(all, kafka.TopicPartition{Topic: name, Partition: number})
		}
	}
	slices.SortFunc(all, kafka.TopicPartition.Compare)
	return all
}

// IsInternal reports whether a topic is one of Kafka's own, such as __consumer_offsets.
func (c *Cluster) IsInternal(topic string) bool {
	t := c.metadata.topics[topic]
	return t != nil && t.internal
}

// Open fixes the offsets of all the given partitions at once. One that is offline, forbidden or unknown has an error
// in its [scan.Info]. The partitions are best read in the given order.
func (c *Cluster) Open(selected []kafka.TopicPartition) []*Partition {
	ahead := new(readAhead)
	c.mu.Lock()
	for i, tp := range selected {
		p := &Partition{cluster: c, name: tp, readAhead: ahead, position: i}
		if t := c.metadata.topics[tp.Topic]; t != nil {
			t.used, p.info.TopicID = true, t.id
		} else {
			_ = p.fail(errUnknownTopic)
		}
		ahead.partitions = append(ahead.partitions, p)
	}
	c.mu.Unlock()
	var opening sync.WaitGroup
	for _, p := range ahead.partitions {
		opening.Go(func() {
			if err := p.open(); err != nil { // an abandoned request may still read the topic id
				p.info.Start, p.info.Stable, p.info.End, p.info.Err = 0, 0, 0, p.fail(err)
			}
		})
	}
	opening.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opened = append(c.opened, ahead.partitions...)
	return slices.Clone(ahead.partitions)
}

// Omissions returns what reads have skipped since the last call: corrupt batches, and offsets that were deleted
// after their partition was opened.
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
