package brokertest

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/broker"
	"tidemark/internal/kafka"
	"tidemark/test/harness/ledger"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// TwoDisks are two log directories that a broker has used, with a topic of four partitions that have one record each.
type TwoDisks struct {
	First, Second string
	OnSecond      []int32 // partitions
}

// MakeTwoDisks runs a broker on two new log directories, and stops it.
func MakeTwoDisks(t *testing.T) TwoDisks {
	t.Helper()
	base := t.TempDir()
	d := TwoDisks{First: filepath.Join(base, "first"), Second: filepath.Join(base, "second")}
	b := Start(t, d.First+","+d.Second, nil)
	c := LedgerClient(t, b)
	c.CreateTopic(t, "a", 4)
	for p := range int32(4) {
		if code := ProduceOne(t, c, p); code != 0 {
			t.Fatal(kerr.ErrorForCode(code))
		}
		if _, err := os.Stat(filepath.Join(d.Second, fmt.Sprint("a-", p))); err == nil {
			d.OnSecond = append(d.OnSecond, p)
		}
	}
	Stop(t, b)
	if len(d.OnSecond) != 2 {
		t.Fatalf("partitions %v are on the second disk", d.OnSecond)
	}
	return d
}

// ProduceOne writes a record to the topic "a" and returns the error code.
func ProduceOne(t *testing.T, c *ledger.Client, partition int32) int16 {
	t.Helper()
	batch, err := ledger.Batch{ProducerID: -1,
		Records: []ledger.Record{{Timestamp: time.Now().UnixMilli(), Value: []byte("v")}}}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	got, err := c.Produce("a", partition, batch)
	if err != nil {
		t.Fatal(err)
	}
	return got.Code
}

// StartOn starts a broker over a file system.
func StartOn(t *testing.T, fsys vfs.FS, accept bool, dirs ...string) (*broker.Broker, error) {
	t.Helper()
	b, err := TryStart(t, broker.Options{FS: fsys, AcceptLostLogs: accept, Properties: map[string]string{
		"log.dirs": strings.Join(dirs, ","), "listeners": "PLAINTEXT://127.0.0.1:0",
		"tidemark.admin.listener": "127.0.0.1:0"}})
	if err == nil {
		t.Cleanup(func() { Stop(t, b) })
	}
	return b, err
}

// Check produces to every partition, each of which has the given number of records; those on the second disk are
// offline, or not.
func (d TwoDisks) Check(t *testing.T, b *broker.Broker, offline bool, records int64) {
	t.Helper()
	c := LedgerClient(t, b)
	on := map[int32]bool{}
	for _, p := range d.OnSecond {
		on[p] = true
	}
	for p := range int32(4) {
		want := int16(0)
		if on[p] && offline {
			want = kerr.KafkaStorageError.Code
		}
		if code := ProduceOne(t, c, p); code != want {
			t.Errorf("produce to a-%d, on the second disk %v: %v", p, on[p], kerr.ErrorForCode(code))
		}
		if code := c.FetchOne(t, "a", p, 0, 1<<20, 0).ErrorCode; code != want {
			t.Errorf("fetch from a-%d: %v", p, kerr.ErrorForCode(code))
		}
		if want == 0 {
			if end := c.EndOffset(t, "a", p); end != records+1 {
				t.Errorf("a-%d ends at %d, want %d", p, end, records+1)
			}
		}
	}
}

// BrokenDisk fails calls below a path.
type BrokenDisk struct {
	Below string
	Well  atomic.Bool
	Err   error
	Only  func(op faultfs.Op) bool
}

// Inject implements faultfs.Injector.
func (d *BrokenDisk) Inject(op faultfs.Op, name string) error {
	if d.Well.Load() || !d.Only(op) || !strings.HasPrefix(name, d.Below) {
		return nil
	}
	return &fs.PathError{Op: string(op), Path: name, Err: d.Err}
}

// Rename renames a file or directory.
func Rename(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

// CheckNotMade looks for partitions of the second disk on the first.
func (d TwoDisks) CheckNotMade(t *testing.T) {
	t.Helper()
	for _, p := range d.OnSecond {
		name := kafka.TopicPartition{Topic: "a", Partition: p}.String()
		if _, err := os.Stat(filepath.Join(d.First, name)); err == nil {
			t.Errorf("%s was made again on the other disk", name)
		}
	}
}
