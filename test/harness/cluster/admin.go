package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// Partition is the state of a partition, as a broker reports it.
type Partition = kmsg.MetadataResponseTopicPartition

// Client returns a client with all permissions, which ends with t. It produces to the partition that a record names.
// It waits out a slow broker, because giving up would fail the test and a repeated write may be stored twice.
func (c *Cluster) Client(t testing.TB, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	return c.clientOf(t, AdminUser, append(longTimeouts(), options...)...)
}

func longTimeouts() []kgo.Opt {
	return []kgo.Opt{kgo.RequestTimeoutOverhead(proc.Timeout), kgo.RetryTimeout(proc.Timeout),
		kgo.RequestRetries(math.MaxInt32), kgo.TransactionTimeout(2 * proc.Timeout)}
}

func (c *Cluster) clientOf(t testing.TB, user string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(c.clientOptions(user), options...)...)
	must.Succeed(t, err)
	t.Cleanup(client.Close)
	return client
}

func (c *Cluster) clientOptions(user string) []kgo.Opt {
	var seeds []string
	for _, n := range c.LiveBrokers() {
		seeds = append(seeds, n.Addr)
	}
	return append(c.connectionOptions(user), kgo.SeedBrokers(seeds...), kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(),
		kgo.MetadataMinAge(200*time.Millisecond*c.slowdown), kgo.MetadataMaxAge(2*time.Second*c.slowdown),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond * c.slowdown }))
}

// LiveBrokers returns the brokers that run, are not paused, and reach a majority of the controllers. A standby is not
// among them, because it shows clients another cluster.
func (c *Cluster) LiveBrokers() []*Node {
	return slices.DeleteFunc(slices.Clone(c.Brokers), func(n *Node) bool {
		reached := slices.DeleteFunc(c.Others(), func(voter *Node) bool { return !c.env.reaches(n, voter) })
		return !n.responsive() || n.Settings["tidemark.membership"] == "standby" || 2*len(reached) <= len(c.Controllers)
	})
}

// Request sends a request to the last live broker, in the highest version. It implements kmsg.Requestor.
func (c *Cluster) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	live := c.LiveBrokers()
	if len(live) == 0 {
		return nil, errors.New("no broker is live")
	}
	return live[len(live)-1].Conn.Request(ctx, req)
}

// CreateTopic creates one partition for each list of replicas, and waits for their leaders.
func (c *Cluster) CreateTopic(t testing.TB, name string, configs map[string]string, replicas ...[]int32) {
	t.Helper()
	Retry(t, "the creation of "+name, func(ctx context.Context) error {
		return c.RequestTopic(ctx, name, configs, replicas...)
	})
	c.WaitFor(t, name, "leaders", func(p Partition) bool { return p.Leader >= 0 })
}

// RequestTopic asks once for a topic. It is no error if the topic exists.
func (c *Cluster) RequestTopic(ctx context.Context, name string, configs map[string]string, replicas ...[]int32) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, ids := range replicas {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: ids})
	}
	for key, value := range configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	req := kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	resp, err := req.RequestWith(ctx, c)
	if err != nil || resp.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// WaitFor waits until a condition holds for all partitions of a topic, on all live brokers. It returns the partitions.
func (c *Cluster) WaitFor(t testing.TB, topic, what string, holds func(Partition) bool) (all []Partition) {
	t.Helper()
	Retry(t, what+" in "+topic, func(ctx context.Context) (err error) {
		all, err = c.CheckPartitions(ctx, topic, holds)
		return err
	})
	return all
}

// CheckPartitions is one attempt of [Cluster.WaitFor].
func (c *Cluster) CheckPartitions(ctx context.Context, topic string, holds func(Partition) bool,
) (all []Partition, err error) {
	for _, n := range c.LiveBrokers() {
		m, err := n.Metadata(ctx, topic)
		if err == nil {
			err = kerr.ErrorForCode(m.Topics[0].ErrorCode)
		}
		if err != nil {
			return nil, fmt.Errorf("%v: %w", n, err)
		}
		all = m.Topics[0].Partitions
		if i := slices.IndexFunc(all, func(p Partition) bool { return !holds(p) }); i >= 0 {
			return nil, fmt.Errorf("%v reports %+v", n, all[i])
		}
	}
	if all == nil {
		return nil, errors.New("no broker is live")
	}
	slices.SortFunc(all, func(a, b Partition) int { return cmp.Compare(a.Partition, b.Partition) })
	return all, nil
}

// WaitInSync waits until all replicas of a topic are in sync. It returns the partitions.
func (c *Cluster) WaitInSync(t testing.TB, topic string) []Partition {
	t.Helper()
	return c.WaitFor(t, topic, "full ISRs", InSync)
}

// InSync reports whether a partition has a leader and a full ISR.
func InSync(p Partition) bool { return p.Leader >= 0 && len(p.ISR) == len(p.Replicas) }

// ElectPreferred makes the first replica of each partition its leader. The election covers all topics.
func (c *Cluster) ElectPreferred(t testing.TB, topic string) {
	t.Helper()
	Retry(t, "the preferred leaders of "+topic, func(ctx context.Context) error {
		_, err := c.Request(ctx, kmsg.NewPtrElectLeadersRequest())
		if err == nil {
			_, err = c.CheckPartitions(ctx, topic, func(p Partition) bool { return p.Leader == p.Replicas[0] })
		}
		return err
	})
}

// ElectUnclean gives each partition without a leader one, and waits until a topic is in sync. It covers all topics.
func (c *Cluster) ElectUnclean(t testing.TB, topic string) {
	t.Helper()
	Retry(t, "an unclean election", func(ctx context.Context) error {
		_, err := c.Request(ctx, &kmsg.ElectLeadersRequest{ElectionType: 1, TimeoutMillis: 10_000})
		if err == nil {
			_, err = c.CheckPartitions(ctx, topic, InSync)
		}
		return err
	})
}

// Partitions waits until all live brokers know a topic, and returns its partitions.
func (c *Cluster) Partitions(t testing.TB, topic string) []Partition {
	t.Helper()
	return c.WaitFor(t, topic, "partitions", func(Partition) bool { return true })
}
