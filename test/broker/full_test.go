package broker_test

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// smallDisk is a disk that can be filled to the last byte. The removal of a deleted partition makes room.
type smallDisk struct {
	dir  string
	fsys vfs.FS
	fill func(t *testing.T)
}

// fullByCalls fails every call that needs space, until the directory of a deleted partition is removed.
func fullByCalls(t *testing.T) smallDisk {
	var full atomic.Bool
	fsys := faultfs.Wrap(vfs.OS(), faultfs.Func(func(op faultfs.Op, name string) error {
		if op == faultfs.Remove && strings.HasSuffix(name, "-delete") {
			full.Store(false)
		}
		_, err := os.Stat(name)
		made := (op == faultfs.Open || op == faultfs.MkdirAll) && errors.Is(err, fs.ErrNotExist) && isWritten(name)
		if !full.Load() || op != faultfs.WriteAt && !made || brokertest.UsesReserve(t, name) {
			return nil
		}
		return &fs.PathError{Op: string(op), Path: name, Err: syscall.ENOSPC}
	}))
	return smallDisk{dir: t.TempDir(), fsys: fsys, fill: func(*testing.T) { full.Store(true) }}
}

// isWritten reports whether the broker creates a file of this name, rather than only looking for it.
func isWritten(name string) bool {
	for _, end := range []string{".tmp", ".part", ".log", ".index", ".timeindex", ".txnindex", ".snapshot", "-0"} {
		if strings.HasSuffix(name, end) {
			return true
		}
	}
	return false
}

// A broker with a full disk can stop, start, serve its data, and delete records and topics. Once that has freed space,
// it accepts records again and has lost nothing.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	onSmallDisks(t, fullByCalls, checkFullDisk)
}

// onSmallDisks runs a check in both roles, on a simulated disk and, if possible, on a real one.
func onSmallDisks(t *testing.T, simulated func(*testing.T) smallDisk, check func(*testing.T, smallDisk)) {
	brokertest.InBothRoles(t, func(t *testing.T) {
		t.Parallel()
		check(t, simulated(t))
		if small, ok := mountSmall(t); ok {
			t.Log("on a file system of 16 MB")
			check(t, small)
		}
	})
}

func startFull(t *testing.T, d smallDisk, more map[string]string) (*broker.Broker, *ledger.Client) {
	t.Helper()
	properties := map[string]string{"log.dirs": filepath.Join(d.dir, "data"), "listeners": "PLAINTEXT://127.0.0.1:0",
		"tidemark.admin.listener": "", "log.segment.delete.delay.ms": "0"}
	maps.Copy(properties, more)
	b, err := brokertest.TryStart(t, broker.Options{FS: d.fsys, Properties: properties})
	if err != nil {
		t.Fatal(err)
	}
	return b, brokertest.LedgerClient(t, b)
}

func checkFullDisk(t *testing.T, d smallDisk) {
	b, c := startFull(t, d, nil)
	for _, topic := range []string{"gone", "a"} {
		c.CreateTopic(t, topic, 1)
	}
	for range 3 {
		if code := brokertest.ProduceOne(t, c, 0); code != 0 {
			t.Fatal(kerr.ErrorForCode(code))
		}
	}
	d.fill(t)
	brokertest.Stop(t, b)
	if !brokertest.InClusterRole(t) { // a voter needs the space that its reserve has released
		d.fill(t)
	}

	b, c = startFull(t, d, nil)
	c.AwaitLeaders(t, "a", 1)
	if got := c.FetchOne(t, "a", 0, 0, 1<<20, 0); got.ErrorCode != 0 || len(got.RecordBatches) == 0 {
		t.Errorf("fetch on a full disk: %v, %d bytes", kerr.ErrorForCode(got.ErrorCode), len(got.RecordBatches))
	}
	if code := brokertest.ProduceOne(t, c, 0); code != kerr.KafkaStorageError.Code {
		t.Errorf("produce on a full disk: %v", kerr.ErrorForCode(code))
	}
	deleteRecords(t, c, 2)
	c.DeleteTopic(t, "gone")
	// The broker looks for room every two seconds.
	eventually.NoError(t, func() error { return kerr.ErrorForCode(brokertest.ProduceOne(t, c, 0)) })
	brokertest.Stop(t, b)

	b, c = startFull(t, d, nil)
	defer brokertest.Stop(t, b)
	c.AwaitLeaders(t, "a", 1)
	start, _ := c.ForTime(t, "a", 0, -2, 0)
	if end := c.EndOffset(t, "a", 0); end != 4 || start.Offset != 2 {
		t.Errorf("after a restart the log goes from %d to %d, want 2 to 4", start.Offset, end)
	}
	if must.Value(kadm.NewClient(brokertest.Client(t, b)).ListTopics(t.Context())).Has("gone") {
		t.Error("the deleted topic is there again")
	}
}

func deleteRecords(t *testing.T, c *ledger.Client, before int64) {
	t.Helper()
	request := kmsg.NewPtrDeleteRecordsRequest()
	request.TimeoutMillis = 10_000
	topic, partition := kmsg.NewDeleteRecordsRequestTopic(), kmsg.NewDeleteRecordsRequestTopicPartition()
	partition.Offset = before
	topic.Topic, topic.Partitions = "a", append(topic.Partitions, partition)
	request.Topics = append(request.Topics, topic)
	got := ledger.Ask[*kmsg.DeleteRecordsResponse](t, c, request).Topics[0].Partitions[0]
	if got.ErrorCode != 0 || got.LowWatermark != before {
		t.Errorf("delete records on a full disk: %v, low watermark %d", kerr.ErrorForCode(got.ErrorCode), got.LowWatermark)
	}
}
