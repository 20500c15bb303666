package replica

import (
	"fmt"
	"syscall"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// Before the first image every partition is unknown, which must not count as deleted.
func TestOnlineBeforeTheFirstImageLeavesLogsAlone(t *testing.T) {
	defer func() {
		if recover() != nil {
			t.Error("Online used the log directories")
		}
	}()
	NewManager(Options{NodeID: self, Dirs: nil}).Online([]kafka.TopicPartition{{Topic: "a"}})
}

func (w *testCluster) deleteTopic() {
	w.records = append(w.records, &metadata.RemoveTopicRecord{TopicID: w.partition.TopicID})
}

// The coordinators load and unload their partitions on these calls.
func TestLeadershipChangesAreAnnounced(t *testing.T) {
	w := newTestCluster(t, 0)
	n, got := w.leader(), ""
	n.opts.Leadership = func(_ *Partition, epoch int32, leads bool) { got += fmt.Sprint(epoch, leads) }
	names := []kafka.TopicPartition{n.p.Name()}
	for _, step := range []struct {
		name  string
		event func()
		want  string
	}{
		{"the ISR shrinks", func() { w.setISR(0, 1) }, ""},
		{"elected again", func() { w.elect(0, 0, 1) }, "1 true"},
		{"another leader", func() { w.elect(1, 0, 1) }, "2 false"},
		{"its next epoch", func() { w.elect(1, 0, 1) }, ""},
		{"elected", func() { w.elect(0, 0, 1) }, "4 true"},
		{"the disk fails", func() { n.Offline("/data", names, syscall.EIO) }, "4 false"},
		{"it returns, perhaps without some records", func() { n.Online(names) }, ""},
		{"elected while offline", func() { w.elect(0, 0) }, "5 false"},
		{"deleted", w.deleteTopic, "5 false"},
	} {
		got = ""
		step.event()
		if w.publish(); got != step.want {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}

func TestRecreatedTopicStartsEmpty(t *testing.T) {
	w := newTestCluster(t, 0)
	n := w.leader()
	n.write(3)
	w.deleteTopic()
	w.partition.TopicID = kafka.UUID{2}
	w.records = append(w.records, &metadata.TopicRecord{Name: "a", TopicID: w.partition.TopicID})
	w.setISR(0, 1, 2)
	w.publish()
	_, err := n.PartitionByID(n.p.TopicID, 0)
	w.expectError("the old topic id", err, ErrUnknownPartition)
	p, err := n.PartitionByID(w.partition.TopicID, 0)
	if w.must(err); p.log.EndOffset() != 0 {
		t.Error("the new topic has the records of the old one")
	}
}

func TestConfigChangesReachThePartition(t *testing.T) {
	for _, change := range []metadata.ConfigRecord{
		{ResourceType: metadata.ResourceTopic, ResourceName: "a"}, {ResourceType: metadata.ResourceBroker},
	} {
		w := newTestCluster(t, 0)
		w.setISR(0)
		w.publish()
		l, woken := w.leader(), false
		l.write(1)
		l.p.Watch(&Watcher{Moved: func() { woken = true }})
		change.Name, change.Value = "min.insync.replicas", new("1")
		w.config.MinInSyncReplicas, w.records = 1, append(w.records, &change)
		w.publish()
		if l.expectHighWatermark(1); !woken {
			t.Error("waiting requests were not woken")
		}
	}
}

func TestMetadataChangesBeforeALogIsCreated(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		w := newTestCluster(t, 0)
		n := w.leader()
		w.setPartitions(2)
		n.applyUpTo(len(w.records))
		w.elect(1, 1, 2)
		if w.setPartitions(2); deleted {
			w.deleteTopic()
		}
		n.learn(len(w.records))
		if p, err := n.Partition("a", 1); (err != nil) != deleted || err == nil && p.State().Leader != 1 {
			t.Errorf("deleted: %v: the partition has a stale role (%v)", deleted, err)
		}
	}
}
