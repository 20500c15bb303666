package brokertest

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/vfs"
)

// ReadOnlyDisk behaves like a read-only mount and records every attempt to write.
type ReadOnlyDisk struct {
	vfs.FS
	mu    sync.Mutex
	Tried []string
}

func (d *ReadOnlyDisk) refuse(op, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Tried = append(d.Tried, op+" "+name)
	return &fs.PathError{Op: op, Path: name, Err: syscall.EROFS}
}

// OpenFile implements [vfs.FS].
func (d *ReadOnlyDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if flag&(os.O_WRONLY|os.O_RDWR|os.O_CREATE|os.O_TRUNC) != 0 {
		return nil, d.refuse("open to write", name)
	}
	return d.FS.OpenFile(name, flag, perm)
}

// MkdirAll implements [vfs.FS].
func (d *ReadOnlyDisk) MkdirAll(name string, _ fs.FileMode) error { return d.refuse("mkdir", name) }

// Remove implements [vfs.FS].
func (d *ReadOnlyDisk) Remove(name string) error { return d.refuse("remove", name) }

// RemoveAll implements [vfs.FS].
func (d *ReadOnlyDisk) RemoveAll(name string) error { return d.refuse("remove", name) }

// Rename implements [vfs.FS].
func (d *ReadOnlyDisk) Rename(name, _ string) error { return d.refuse("rename", name) }

// SyncDir implements [vfs.FS].
func (d *ReadOnlyDisk) SyncDir(name string) error { return d.refuse("sync", name) }

// Chtimes implements [vfs.FS].
func (d *ReadOnlyDisk) Chtimes(name string, _ time.Time) error { return d.refuse("chtimes", name) }

// Lock implements [vfs.FS].
func (d *ReadOnlyDisk) Lock(name string) (io.Closer, error) { return nil, d.refuse("lock", name) }

// Locked reports who holds a lock, without taking it.
func (d *ReadOnlyDisk) Locked(name string) (*vfs.LockedError, error) { return vfs.Locked(d.FS, name) }

// StartReadOnly serves the paths, and fails the test if the broker tries to change anything.
func StartReadOnly(t *testing.T, paths ...string) *broker.Broker {
	t.Helper()
	return StartReadOnlyWith(t, nil, paths...)
}

// StartReadOnlyWith is like [StartReadOnly], with additional configs.
func StartReadOnlyWith(t *testing.T, more map[string]string, paths ...string) *broker.Broker {
	t.Helper()
	before := TreeHash(t, paths...)
	disk := &ReadOnlyDisk{FS: vfs.OS()}
	properties := map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": "", "log.initial.task.delay.ms": "0",
		"group.initial.rebalance.delay.ms": "0",
		"tidemark.scrub.interval.ms":       "1"}
	maps.Copy(properties, more)
	b, err := TryStart(t, broker.Options{FS: disk, ReadOnly: paths, Properties: properties})
	if err != nil {
		t.Fatalf("start: %v", err)
	}
	t.Cleanup(func() {
		Stop(t, b)
		if len(disk.Tried) > 0 {
			t.Errorf("changes were tried: %q", disk.Tried)
		}
		if TreeHash(t, paths...) != before {
			t.Error("something was changed")
		}
	})
	return b
}

// WrittenDirs creates log directories with a topic "a" of four partitions and n records in each. A record's timestamp
// is its offset plus 1000. With kill, the files look as they do after SIGKILL.
func WrittenDirs(t *testing.T, n int, kill bool, names ...string) []string {
	t.Helper()
	base := t.TempDir()
	dirs := make([]string, len(names))
	for i, name := range names {
		dirs[i] = filepath.Join(base, name)
	}
	b := Start(t, strings.Join(dirs, ","), map[string]string{"offsets.topic.num.partitions": "2",
		"log.index.size.max.bytes": "4096"}) // small files
	c := Client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 4, 1, nil, "a"); err != nil {
		t.Fatal(err)
	}
	var records []*kgo.Record
	for p := range int32(4) {
		for i := range n {
			records = append(records, &kgo.Record{Topic: "a", Partition: p, Timestamp: time.UnixMilli(int64(1000 + i)),
				Value: fmt.Appendf(nil, "%d-%d", p, i)})
		}
	}
	if err := c.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "a", Partition: 2, At: 5, LeaderEpoch: -1})
	if err := kadm.NewClient(c).CommitAllOffsets(t.Context(), "g", offsets); err != nil {
		t.Fatal(err)
	}
	if kill { // what SIGKILL leaves: a copy of the running broker's files
		for i, dir := range dirs {
			copied := dir + "-killed"
			if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
			dirs[i] = copied
		}
	}
	Stop(t, b)
	return dirs
}
