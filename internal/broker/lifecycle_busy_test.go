package broker_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/broker"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// startNode starts a node of a cluster with its log directory at /data.
func startNode(t *testing.T, disk vfs.FS, props map[string]string) *broker.Broker {
	props["log.dirs"], props["log.index.size.max.bytes"] = "/data", "1024"
	b := must.Value(brokertest.TryStart(t, broker.Options{FS: disk, Properties: props}))
	t.Cleanup(func() { brokertest.Stop(t, b) })
	return b
}

// joinNode starts a broker that follows a combined node.
func joinNode(t *testing.T, first *broker.Broker, id string, disk vfs.FS) *broker.Broker {
	props := brokertest.MemberProperties(t, first.Addresses()[1])
	props["node.id"] = id
	return startNode(t, disk, props)
}

// createOn creates a topic with one partition. It does not wait for any broker.
func createOn(t *testing.T, first *broker.Broker, topic string, brokers ...int32) {
	t.Helper()
	create := controller.CreateTopics{Topics: []controller.NewTopic{{Name: topic, Partitions: -1, ReplicationFactor: -1,
		Assignments: []controller.Assignment{{Brokers: brokers}}}}}
	result := must.Value(quorum.Ask[controller.CreateTopicsResult](t.Context(), first.Newest(), create, auth.Anonymous))
	if err := result.Topics[0].Err; err != nil {
		t.Fatal(err)
	}
}

func leads(b *broker.Broker, topic string) bool {
	p, err := b.Replicas().Partition(topic, 0)
	return err == nil && p.State().Leader == b.Config().NodeID
}

// The controller releases a broker only when all others have reported its shutdown as applied.
func TestBrokerLeavesBesideABusyOne(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		const offsetsLog = "/data/" + kafka.OffsetsTopic + "-0/00000000000000000000.log"
		disk := &stalledDisk{mem: vfs.NewMem(), match: func(op faultfs.Op, name string) bool {
			return op == faultfs.MkdirAll && strings.HasPrefix(name, "/data/new") || op == faultfs.ReadAt && name == offsetsLog
		}}
		first := startNode(t, vfs.NewMem(), withLongSessions(brokertest.CombinedNode("127.0.0.1:0")))
		busy, leaving := joinNode(t, first, "2", faultfs.Wrap(disk.mem, disk)), joinNode(t, first, "3", vfs.NewMem())
		admin := kadm.NewClient(brokertest.Client(t, busy))
		createOn(t, first, "old", 3, 2)
		createOn(t, first, kafka.OffsetsTopic, 3, 2)
		var offsets kadm.Offsets
		offsets.AddOffset("old", 0, 0, -1)
		eventually.True(t, "a commit", func() bool { return admin.CommitAllOffsets(t.Context(), "g", offsets) == nil })

		resume := disk.stall(t)
		createOn(t, first, "new-twice", 2)
		disk.awaitBlocked(t, "/data/new-twice-0")
		createOn(t, first, "new", 3, 2)
		createOn(t, first, "new-gone", 2)
		must.Value(admin.DeleteTopics(t.Context(), "new-twice", "new-gone"))
		createOn(t, first, "new-twice", 2)
		brokertest.Stop(t, leaving)
		if !first.Newest().Image().Broker(3).Fenced {
			t.Error("the controller has not released the broker")
		}
		if !leads(busy, "old") || leads(busy, "new") {
			t.Errorf("leads old: %v; leads new, which has no log: %v", leads(busy, "old"), leads(busy, "new"))
		}
		disk.awaitBlocked(t, offsetsLog)
		end := first.Newest().Image().Offset()
		eventually.True(t, "a report of the last record", func() bool { return busy.Observer().Applied() >= end })
		resume()

		busy.Replicas().AwaitLogs(t.Context())
		for _, name := range []string{"new", "new-twice"} {
			topic, p := first.Newest().Image().Topic(name), must.Value(busy.Replicas().Partition(name, 0))
			stored := must.Value(checkpoint.ReadPartitionMetadata(disk.mem,
				"/data/"+name+"-0/"+checkpoint.PartitionMetadataFile))
			if !leads(busy, name) || p.State().LeaderEpoch != topic.Partition(0).LeaderEpoch || topic.ID != stored {
				t.Errorf("%s has state %+v and topic id %v, but the metadata has %+v", name, p.State(), stored, topic)
			}
		}
		if _, err := disk.mem.Stat("/data/new-gone-0"); err == nil {
			t.Error("a deleted topic has a folder")
		}
	})
}

// A partition whose log is being created gets the role and the configs that it has when the log is ready.
func TestNewPartitionEntersInItsNewestState(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		disk := &stalledDisk{mem: vfs.NewMem(), match: func(op faultfs.Op, name string) bool {
			return op == faultfs.MkdirAll && name == "/data/a-0"
		}}
		first := startNode(t, vfs.NewMem(), brokertest.CombinedNode("127.0.0.1:0"))
		busy := joinNode(t, first, "2", faultfs.Wrap(disk.mem, disk))
		admin := kadm.NewClient(brokertest.Client(t, busy))
		resume := disk.stall(t)
		createOn(t, first, "a", 2, 1)
		disk.awaitBlocked(t, "/data/a-0")
		must.Value(admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.bytes", Value: new("7")}}, "a"))
		must.Value(admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"a": {0: {1, 2}}}))
		must.Value(admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"a": {0: {}}}))
		if err := busy.Observer().Await(t.Context(), first.Newest().Image().Offset()); err != nil {
			t.Fatal(err)
		}
		resume()
		eventually.True(t, "the other leader", func() bool { return leads(first, "a") })
		brokertest.ProduceValues(t, brokertest.Client(t, busy), "a", 0, 1)
		log := must.Value(must.Value(busy.Replicas().Partition("a", 0)).Log())
		if leads(busy, "a") || log.EndOffset() != 1 || log.Config().RetentionBytes != 7 {
			t.Errorf("leads: %v; the log ends at %d and has %+v", leads(busy, "a"), log.EndOffset(), log.Config())
		}
	})
}

// Neither the interval of the other broker's heartbeats nor the session ever passes.
func TestRestartWaitsForNoTimer(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		props := brokertest.CombinedNode("127.0.0.1:0")
		maps.Copy(props, map[string]string{"log.dirs": "/data", "log.index.size.max.bytes": "1024",
			"broker.heartbeat.interval.ms": "3600000", "broker.session.timeout.ms": "86400000"})
		first := must.Value(brokertest.TryStart(t, broker.Options{FS: vfs.NewMem(), Properties: props}))
		t.Cleanup(func() { brokertest.Stop(t, first) })
		disk := vfs.NewMem()
		second := joinNode(t, first, "2", disk)
		createOn(t, first, "a", 2, 1)
		eventually.True(t, "the leader", func() bool { return leads(second, "a") })
		brokertest.Stop(t, second)
		if !first.Newest().Image().Broker(2).Fenced {
			t.Fatal("the controller has not released the broker")
		}
		joinNode(t, first, "2", disk)
	})
}
