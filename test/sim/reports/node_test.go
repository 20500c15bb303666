//go:build synctests

package reports

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/internal/broker"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/simnet"
)

// server is a simulated node with the clients that set up a report.
type server struct {
	*node.Node
	client *kgo.Client
	adm    *kadm.Client
}

// adminAddr is on the node's own host, because only that may ask for /why without a token.
const adminAddr = "127.0.0.1:9464"

// adminToken is what a node with an authorizer needs for /why. The others ignore it.
const adminToken = "0123456789abcdef"

// launch starts a node on the host "node" + id, and does not wait for it. The settings have the form key=value.
func launch(t *testing.T, nw *simnet.Network, id int, diskBytes int64, settings ...string) *server {
	n := &server{Node: node.Simulated(t, nw.Host(fmt.Sprint("node", id)),
		map[string]string{"node.id": strconv.Itoa(id), "tidemark.admin.listener": adminAddr})}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		n.Settings[key] = value
	}
	n.Kind = node.InProcess{Configure: func(o *broker.Options) { o.FS = sizedDisk{o.FS, diskBytes} }}
	n.Launch(t)
	n.client = n.connect(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10))
	n.adm = kadm.NewClient(n.client)
	return n
}

func startBroker(t *testing.T, nw *simnet.Network, diskBytes int64, settings ...string) *server {
	n := launch(t, nw, 1, diskBytes, settings...)
	n.AwaitReady(t)
	return n
}

// launchVoters starts the first few of three nodes that are both brokers and controllers.
func launchVoters(t *testing.T, nw *simnet.Network, running int, settings ...string) (nodes []*server) {
	settings = append(settings, "controller.quorum.voters=1@node1:9093,2@node2:9093,3@node3:9093")
	for i := range running {
		nodes = append(nodes, launch(t, nw, i+1, roomyDisk, settings...))
	}
	return nodes
}

func (n *server) awaitBrokers(t *testing.T, count int) {
	n.AwaitReady(t)
	eventually.True(t, fmt.Sprint(count, " brokers"), func() bool {
		described, err := n.client.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrMetadataRequest())
		return err == nil && len(described.(*kmsg.MetadataResponse).Brokers) == count
	})
}

// connect returns a client that ends with the test without leaving its group.
func (n *server) connect(t *testing.T, options ...kgo.Opt) *kgo.Client {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12) // later versions name topics by id
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 9)
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	return n.Client(t, append(options, kgo.MaxVersions(versions), kgo.WithContext(t.Context()))...)
}

// createTopic makes a topic on a single broker. The configs have the form key=value.
func (n *server) createTopic(t *testing.T, topic string, partitions int, configs ...string) {
	replicas := make([][]int32, partitions)
	for i := range replicas {
		replicas[i] = []int32{1}
	}
	n.placeTopic(t, topic, replicas, configs...)
}

// placeTopic makes a topic with the given replicas for each partition.
func (n *server) placeTopic(t *testing.T, topic string, replicas [][]int32, configs ...string) {
	wanted := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for i, brokers := range replicas {
		wanted.ReplicaAssignment = append(wanted.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: brokers})
	}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, wanted)
	eventually.NoError(t, func() error {
		created, err := request.RequestWith(t.Context(), n.client.SeedBrokers()[0])
		if err == nil {
			err = kerr.ErrorForCode(created.Topics[0].ErrorCode)
		}
		if errors.Is(err, kerr.TopicAlreadyExists) { // an earlier attempt has timed out
			return nil
		}
		return err
	})
}

// records describes what a producer writes.
type records struct {
	topic     string
	partition int32
	count     int
	size      int
	age       time.Duration
	key       func(i int) string // nil: no keys
}

func (n *server) write(t *testing.T, r records) {
	value, all := make([]byte, max(r.size, 1)), make([]*kgo.Record, r.count)
	for i := range all {
		all[i] = &kgo.Record{Topic: r.topic, Partition: r.partition, Value: value, Timestamp: time.Now().Add(-r.age)}
		if r.key != nil {
			all[i].Key = []byte(r.key(i))
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), proc.Timeout)
	defer cancel()
	must.Succeed(t, n.client.ProduceSync(ctx, all...).FirstErr())
}

// expire removes the oldest records of partition 0, as retention does.
func (n *server) expire(t *testing.T, topic string, before int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, before, -1)
	eventually.NoError(t, func() error {
		deleted, err := n.adm.DeleteRecords(t.Context(), offsets)
		return errors.Join(err, deleted.Error())
	})
}

// keep repeats what a client does until the test ends.
func keep(t *testing.T, pause time.Duration, doing func()) {
	ended := make(chan struct{})
	t.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		for t.Context().Err() == nil {
			doing()
			select {
			case <-t.Context().Done():
			case <-time.After(pause):
			}
		}
	}()
}
