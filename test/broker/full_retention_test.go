package broker_test

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

const meteredDiskBytes = 8 << 20

// meteredDisk limits the total size of the segments and of the metadata log's reserve. Other files take no space.
type meteredDisk struct {
	vfs.FS
	mu   sync.Mutex
	free int64
}

// take uses n bytes if they fit, or frees space if n is negative.
func (d *meteredDisk) take(n int64) (fits bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n > d.free {
		return false
	}
	d.free -= n
	return true
}

func (d *meteredDisk) fill(*testing.T) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free = 0
}

func (d *meteredDisk) TotalBytes(string) (int64, bool, error) { return meteredDiskBytes, true, nil }

func (d *meteredDisk) FreeBytes(string) (int64, bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.free, true, nil
}

func (d *meteredDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := d.FS.OpenFile(name, flag, perm)
	reserve := filepath.Base(name) == "reserve.deleted"
	if err != nil || !reserve && filepath.Ext(name) != ".log" {
		return file, err
	}
	return meteredFile{file, d, reserve}, nil
}

func (d *meteredDisk) Remove(name string) error {
	if info, err := d.Stat(name); err == nil && strings.Contains(name, ".log") {
		d.take(-info.Size())
	}
	return d.FS.Remove(name)
}

type meteredFile struct {
	vfs.File
	disk     *meteredDisk
	unlinked bool
}

func (f meteredFile) size() int64 { return must.Value(f.Stat()).Size() }

func (f meteredFile) WriteAt(p []byte, pos int64) (int, error) {
	if !f.disk.take(max(pos+int64(len(p))-f.size(), 0)) {
		return 0, &fs.PathError{Op: "write", Err: syscall.ENOSPC}
	}
	return f.File.WriteAt(p, pos)
}

func (f meteredFile) Truncate(size int64) error {
	f.disk.take(size - f.size())
	return f.File.Truncate(size)
}

func (f meteredFile) Close() error {
	if f.unlinked {
		f.disk.take(-f.size())
	}
	return f.File.Close()
}

// On a full disk, a node accepts changes of retention.ms. They survive a restart, and they free space.
func TestRetentionFreesAFullDisk(t *testing.T) {
	t.Parallel()
	onSmallDisks(t, func(*testing.T) smallDisk {
		metered := &meteredDisk{FS: vfs.NewMem(), free: meteredDiskBytes}
		return smallDisk{dir: "/", fsys: metered, fill: metered.fill}
	}, checkRetentionFrees)
}

func checkRetentionFrees(t *testing.T, d smallDisk) {
	quickChecks := map[string]string{"log.initial.task.delay.ms": "0", "log.retention.check.interval.ms": "50"}
	b, c := startFull(t, d, quickChecks)
	set := func(ms string) {
		t.Helper()
		must.Succeed(t, c.SetConfigs(t, kmsg.ConfigResourceTypeTopic, "a", "retention.ms", ms))
	}
	restartAndExpect := func(ms string) {
		t.Helper()
		brokertest.Stop(t, b)
		b, c = startFull(t, d, quickChecks)
		configs := must.Value(kadm.NewClient(brokertest.Client(t, b)).DescribeTopicConfigs(t.Context(), "a"))[0].Configs
		i := slices.IndexFunc(configs, func(c kadm.Config) bool { return c.Key == "retention.ms" })
		if got := configs[i].MaybeValue(); got != ms {
			t.Fatalf("retention.ms is %q after a restart, want %s", got, ms)
		}
	}
	batch := must.Value(ledger.Batch{ProducerID: -1,
		Records: []ledger.Record{{Timestamp: time.Now().UnixMilli(), Value: make([]byte, 600<<10)}}}.Encode())
	produce := func() error { return must.Value(c.Produce("a", 0, batch)).Err() }

	c.CreateTopic(t, "a", 1, "segment.bytes", "1048576")
	for range 5 {
		must.Succeed(t, produce())
	}
	d.fill(t)
	for i := range 100 { // more than fit into the last page of the metadata log
		set(fmt.Sprint(900_000_000 + i))
	}
	restartAndExpect("900000099")
	d.fill(t)
	if err := produce(); !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatalf("produce on a full disk: %v", err)
	}
	set("1")
	eventually.NoError(t, produce)
	restartAndExpect("1")
	brokertest.Stop(t, b)
}
