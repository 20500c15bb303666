package logdir

import (
	"errors"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// The periodic work alone must bring a late disk online, whatever the settings are.
func TestLateDiskComesOnline(t *testing.T) {
	mem, tp := vfs.NewMem(), kafka.TopicPartition{Topic: "late"}
	fillPartition(t, mem, tp, 3, "/one", "/two")
	var mounted atomic.Bool
	fsys := faultfs.Wrap(mem, faultfs.Func(func(op faultfs.Op, name string) error {
		if strings.HasPrefix(name, "/one") && !mounted.Load() {
			return &fs.PathError{Op: string(op), Path: name, Err: syscall.EIO}
		}
		return nil
	}))
	scheduler := &byHand{}
	o := testOptions(fsys, scheduler, "/one", "/two")
	o.Settings = Settings{}
	s := openManager(t, o)
	if _, err := s.Log(tp); err == nil {
		t.Fatal("the partition is served without its disk")
	}
	mounted.Store(true)
	for _, task := range scheduler.every {
		task()
	}
	if log, err := s.Log(tp); err != nil || log.EndOffset() != 3 {
		t.Errorf("the partition is not back with its 3 records: %v", err)
	}
	if err := s.Close(-1); err != nil {
		t.Error(err)
	}
}

// lateDisk is a manager whose directory /one could not be read at the start. It holds a-0, which needs a recovery.
type lateDisk struct {
	*Manager
	mem    *vfs.Mem
	fails  func(op faultfs.Op, name string) bool // may be nil
	online []kafka.TopicPartition
}

func newLateDisk(t *testing.T) *lateDisk {
	d := &lateDisk{mem: vfs.NewMem(), fails: func(faultfs.Op, string) bool { return true }}
	fillPartition(t, d.mem, partitionA, 3, "/one", "/two")
	remove(t, d.mem, "/one/"+cleanMarker)
	remove(t, d.mem, "/one/"+checkpoint.RecoveryPointFile)
	o := testOptions(faultfs.Wrap(d.mem, d), &byHand{}, "/one", "/two")
	o.Online = func(_ string, partitions []kafka.TopicPartition) { d.online = append(d.online, partitions...) }
	d.Manager = openManager(t, o)
	d.fails = nil
	return d
}

func (d *lateDisk) Inject(op faultfs.Op, name string) error {
	if d.fails != nil && strings.HasPrefix(name, "/one") && d.fails(op, name) {
		return &fs.PathError{Op: string(op), Path: name, Err: syscall.EIO}
	}
	return nil
}

// retry calls RetryOffline, and checks whether the partition is served and announced afterwards.
func (d *lateDisk) retry(t *testing.T, wantOnline bool) {
	t.Helper()
	d.RetryOffline()
	log, err := d.Log(partitionA)
	if (err == nil) != wantOnline || anyOffline(d.Manager) == wantOnline || (len(d.online) == 1) != wantOnline {
		t.Fatalf("want online: %v; error %v, announced %v, directories %+v", wantOnline, err, d.online, d.Directories())
	}
	if wantOnline && appendOne(t, log, "v") != 3 {
		t.Errorf("log end offset %d after one append, want 4", log.EndOffset())
	}
}

func TestFailedRetryIsRepeatedAfterABackoffUnlessASyncFailed(t *testing.T) {
	for _, c := range []struct {
		op   faultfs.Op
		file string
	}{
		{faultfs.Open, checkpoint.LogStartOffsetFile},
		{faultfs.ReadDir, "/one"},
		{faultfs.ReadAt, firstSegment},
		{faultfs.WriteAt, checkpoint.RecoveryPointFile},
		{faultfs.Sync, firstSegment},
	} {
		t.Run(string(c.op), func(t *testing.T) {
			d := newLateDisk(t)
			d.fails = func(op faultfs.Op, name string) bool { return op == c.op && strings.Contains(name, c.file) }
			d.retry(t, false)
			d.fails = nil
			d.retry(t, false)
			d.retry(t, c.op != faultfs.Sync)
		})
	}
}

func TestDiskWithoutTheIdentityOfTheNodeStaysOffline(t *testing.T) {
	const name = "/one/" + checkpoint.MetaPropertiesFile
	d := newLateDisk(t)
	own := string(mustRead(t, d.mem, name))
	remove(t, d.mem, name)
	d.retry(t, false)
	for _, text := range []string{"version=x", strings.Replace(own, "testcluster", "other", 1), own} {
		must.Succeed(t, vfs.WriteFileAtomic(d.mem, name, []byte(text)))
		d.retry(t, text == own)
	}
}

func TestPartitionThatIsMissingFromALateDiskStaysOffline(t *testing.T) {
	d := &lateDisk{mem: vfs.NewMem()}
	fillPartition(t, d.mem, partitionA, 3, "/one", "/two")
	remove(t, d.mem, "/one/a-0")
	for restarts := range 2 { // the checkpoint entries must outlast a run
		d.fails = func(faultfs.Op, string) bool { return true }
		s := openManager(t, testOptions(faultfs.Wrap(d.mem, d), &byHand{}, "/one", "/two"))
		s.KeepMissingOffline(func() []NewPartition { return []NewPartition{{Partition: partitionA}} })
		d.fails = nil
		s.RetryOffline()
		must.Succeed(t, s.checkOnline(kafka.ZeroUUID))
		if _, err := s.Create(partitionA, kafka.UUID{1}, commitlog.DefaultConfig()); !errors.As(err, new(*OfflineError)) {
			t.Fatalf("after %d restarts, creating the partition again gives %v", restarts, err)
		}
		must.Succeed(t, s.Close(-1))
	}
}
