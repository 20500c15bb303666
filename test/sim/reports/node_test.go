package reports

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
)

// node is a tidemark process on a file system of its own, so that the machine's disk plays no part in an answer. The
// mount needs root, or a kernel that gives users namespaces of their own.
type node struct {
	*proc.Process
	addr, admin string
	client      *kgo.Client
	adm         *kadm.Client
}

const (
	// roomyDisk takes only as much memory as its files need.
	roomyDisk = "200g"
	mountDisk = `mount -t tmpfs -o size="$1" none "$0" && shift && exec "$@"`
)

func freeAddress(t *testing.T) string { return fmt.Sprintf("127.0.0.1:%d", proc.FreePorts(t, 1)[0]) }

// launch starts a node, and does not wait for it.
func launch(t *testing.T, diskSize string, flags []string, settings ...string) *node {
	n, disk := &node{addr: freeAddress(t), admin: freeAddress(t)}, t.TempDir()
	args := append([]string{"--map-root-user", "--mount", "sh", "-c", mountDisk, disk, diskSize,
		proc.Tidemark(t), "serve", "--data", filepath.Join(disk, "data"), "--listen", n.addr}, flags...)
	for _, setting := range append(settings, "tidemark.admin.listener="+n.admin, "group.initial.rebalance.delay.ms=0") {
		args = append(args, "--set", setting)
	}
	n.Process = proc.Start(t, "tidemark", "unshare", args...)
	n.client = n.connect(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10))
	n.adm = kadm.NewClient(n.client)
	return n
}

func startBroker(t *testing.T, diskSize string, settings ...string) *node {
	n := launch(t, diskSize, nil, settings...)
	n.WaitListening(t, n.addr)
	return n
}

// launchVoters starts the first few of three nodes that are both brokers and controllers.
func launchVoters(t *testing.T, running int, settings ...string) (nodes []*node) {
	controllers := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	voters := fmt.Sprintf("controller.quorum.voters=1@%s,2@%s,3@%s", controllers[0], controllers[1], controllers[2])
	for i := range running {
		own := append([]string{voters, "node.id=" + strconv.Itoa(i+1)}, settings...)
		nodes = append(nodes, launch(t, roomyDisk, []string{"--controller", controllers[i]}, own...))
	}
	return nodes
}

func (n *node) awaitBrokers(t *testing.T, count int) {
	n.WaitListening(t, n.addr)
	eventually.True(t, fmt.Sprint(count, " brokers"), func() bool {
		described, err := n.client.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrMetadataRequest())
		return err == nil && len(described.(*kmsg.MetadataResponse).Brokers) == count
	})
}

// connect returns a client that ends with the test, and takes no leave.
func (n *node) connect(t *testing.T, options ...kgo.Opt) *kgo.Client {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12) // later versions name topics by id
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 9)
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.addr), kgo.MaxVersions(versions),
		kgo.WithContext(t.Context()), kgo.MetadataMinAge(100*time.Millisecond))...)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

// createTopic makes a topic on a single broker. The configs have the form key=value.
func (n *node) createTopic(t *testing.T, topic string, partitions int, configs ...string) {
	replicas := make([][]int32, partitions)
	for i := range replicas {
		replicas[i] = []int32{1}
	}
	n.placeTopic(t, topic, replicas, configs...)
}

// placeTopic makes a topic with the given replicas for each partition.
func (n *node) placeTopic(t *testing.T, topic string, replicas [][]int32, configs ...string) {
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

func (n *node) write(t *testing.T, r records) {
	value, all := make([]byte, max(r.size, 1)), make([]*kgo.Record, r.count)
	for i := range all {
		all[i] = &kgo.Record{Topic: r.topic, Partition: r.partition, Value: value, Timestamp: time.Now().Add(-r.age)}
		if r.key != nil {
			all[i].Key = []byte(r.key(i))
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), proc.Patience)
	defer cancel()
	must(t, n.client.ProduceSync(ctx, all...).FirstErr())
}

// expire removes the oldest records of partition 0, as retention does.
func (n *node) expire(t *testing.T, topic string, before int64) {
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
