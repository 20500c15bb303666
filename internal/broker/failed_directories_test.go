package broker_test

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/internal/broker"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/record"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// startIdle starts a broker whose stop may fail.
func startIdle(t *testing.T, fsys vfs.FS, dirs, metadataDir string) *broker.Broker {
	b, err := brokertest.TryStart(t, broker.Options{FS: fsys, Properties: map[string]string{"log.dirs": dirs,
		"metadata.log.dir": metadataDir, "listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Stop(context.Background()) }) // it fails on a failed disk
	return b
}

func TestHighWatermarkIsWrittenOneIntervalAfterAChange(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		mem := vfs.NewMem()
		b := startIdle(t, mem, "/data", "/data")
		expect := func(when string, want checkpoint.Offsets) {
			t.Helper()
			time.Sleep(b.Config().ReplicaHighWatermarkCheckpointInterval)
			synctest.Wait()
			got, err := checkpoint.ReadOffsets(mem, "/data/"+checkpoint.HighWatermarkFile)
			if err != nil || !maps.Equal(got, want) {
				t.Errorf("%s: got %v, want %v (%v)", when, got, want, err)
			}
		}
		expect("at the start", nil)
		_, err := b.Quorum().Submit(t.Context(), controller.CreateTopics{
			Topics: []controller.NewTopic{{Name: "a", Partitions: 1, ReplicationFactor: 1}}}, auth.Anonymous)
		if err != nil {
			t.Fatal(err)
		}
		tp := kafka.TopicPartition{Topic: "a"}
		expect("new partition", checkpoint.Offsets{tp: 0})
		p, _ := b.Replicas().Partition("a", 0)
		batch := record.NewBuilder(record.BuilderOptions{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1})
		if err = batch.Append(time.Now().UnixMilli(), nil, nil, nil); err == nil {
			_, err = p.Append(batch.Bytes(), replica.AppendOptions{LeaderEpoch: replica.NoEpoch})
		}
		if err != nil {
			t.Fatal(err)
		}
		expect("after an append", checkpoint.Offsets{tp: 1})
	})
}

// laterBroken returns a disk on which one operation fails below a path, once well is cleared.
func laterBroken(below string, fails faultfs.Op, err error) (vfs.FS, *brokertest.BrokenDisk) {
	disk := &brokertest.BrokenDisk{Below: below, Err: err, Only: func(op faultfs.Op) bool { return op == fails }}
	disk.Well.Store(true)
	return faultfs.Wrap(vfs.NewMem(), disk), disk
}

func TestIdleNodeReportsADirectoryThatRejectsWrites(t *testing.T) {
	for _, c := range []struct {
		dirs, metadataDir, broken string
		op                        faultfs.Op
		err                       error
		status                    int
		offline                   bool
	}{
		{"/a", "/a", "/a", faultfs.Open, syscall.EACCES, http.StatusServiceUnavailable, true},
		{"/a", "/a", "/a", faultfs.Sync, syscall.EIO, http.StatusServiceUnavailable, true},
		{"/a,/b", "/a", "/b", faultfs.WriteAt, syscall.EROFS, http.StatusOK, true},
		{"/a,/b", "/a", "/a", faultfs.WriteAt, syscall.EROFS, http.StatusServiceUnavailable, true},
		{"/a", "/m", "/m", faultfs.Open, syscall.EACCES, http.StatusServiceUnavailable, true},
		{"/a", "/a", "/a", faultfs.WriteAt, syscall.ENOSPC, http.StatusOK, false},
		{"/a", "/a", "/a", faultfs.Sync, syscall.ENOSPC, http.StatusOK, false},
		{"/a", "/m", "/m", faultfs.Open, syscall.EDQUOT, http.StatusOK, false},
	} {
		brokertest.Simulate(t, func(t *testing.T) {
			fsys, disk := laterBroken(c.broken, c.op, c.err)
			b := startIdle(t, fsys, c.dirs, c.metadataDir)
			time.Sleep(2*time.Minute + time.Second) // every checkpoint has been written
			disk.Well.Store(false)
			time.Sleep(b.Config().ReplicaHighWatermarkCheckpointInterval)
			synctest.Wait()
			answer := httptest.NewRecorder()
			b.AdminPort().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/ready", nil))
			if answer.Code != c.status || strings.Contains(answer.Body.String(), "directory "+c.broken) != c.offline {
				t.Errorf("%+v: /ready answers %d %s", c, answer.Code, answer.Body)
			}
		})
	}
}

func TestIdleNodeOfAClusterStopsWithoutItsMetadataDirectory(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		first := startNode(t, vfs.NewMem(), brokertest.CombinedNode("127.0.0.1:0"))
		member, separate := brokertest.MemberProperties(t, first.Addresses()[1]),
			brokertest.MemberProperties(t, first.Addresses()[1])
		separate["node.id"], separate["metadata.log.dir"] = "3", "/metadata"
		controllerOnly := brokertest.CombinedNode("127.0.0.1:0")
		controllerOnly["process.roles"], controllerOnly["listeners"] = "controller", "CONTROLLER://127.0.0.1:0"
		for _, props := range []map[string]string{member, separate, controllerOnly} {
			props["log.dirs"] = "/data"
			home := cmp.Or(props["metadata.log.dir"], "/data")
			fsys, disk := laterBroken(home+"/tidemark.probe.", faultfs.Open, syscall.EACCES)
			b := must.Value(brokertest.TryStart(t, broker.Options{FS: fsys, Properties: props}))
			time.Sleep(3 * b.Config().ReplicaHighWatermarkCheckpointInterval) // past the first checkpoint
			disk.Well.Store(false)
			select {
			case <-b.Failed():
			case <-time.After(30 * time.Second):
			}
			if err := b.Stop(t.Context()); !errors.Is(err, syscall.EACCES) {
				t.Errorf("%v: the node ends with %v", props, err)
			}
		}
	})
}
