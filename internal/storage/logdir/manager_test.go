package logdir

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/test/harness/leaks"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// byHand is a scheduler whose tasks run when a test says so.
type byHand struct {
	after []func()
	every []func()
}

func (s *byHand) Background(task func())                { task() }
func (s *byHand) After(_ time.Duration, task func())    { s.after = append(s.after, task) }
func (s *byHand) Every(_, _ time.Duration, task func()) { s.every = append(s.every, task) }
func (s *byHand) runAfter() {
	tasks := s.after
	s.after = nil
	for _, task := range tasks {
		task()
	}
}

var testNow = time.UnixMilli(1790214409427)

// testSets counts the sets, so that each set gets distinct ids.
var testSets atomic.Uint64

func testOptions(fsys vfs.FS, s Scheduler, dirs ...string) Options {
	random := rand.New(rand.NewPCG(1, testSets.Add(1)))
	return Options{FS: fsys, Dirs: dirs, Settings: DefaultSettings(), Clock: func() time.Time { return testNow },
		NewID: func() (id kafka.UUID) {
			for i := range id {
				id[i] = byte(random.Uint32())
			}
			return id
		},
		Scheduler: s, Files: filecache.New(fsys, 16), Pages: index.NewCache(1 << 20)}
}

// openManager opens, formats and loads a manager in which every partition found is assigned.
func openManager(t *testing.T, o Options) *Manager {
	t.Helper()
	s, err := Open(o)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	if err := s.Format("testcluster", 1); err != nil {
		t.Fatalf("format: %v", err)
	}
	all := func(kafka.TopicPartition, kafka.UUID) Assignment {
		return Assignment{Assigned: true, Config: commitlog.DefaultConfig()}
	}
	if err := s.Load(context.Background(), all); err != nil {
		t.Fatalf("load: %v", err)
	}
	t.Cleanup(func() {
		for _, e := range s.logs {
			must.Succeed(t, leaks.Check(e.log))
		}
	})
	return s
}

func appendOne(t *testing.T, log *commitlog.Log, value string) int64 {
	t.Helper()
	return appendIn(t, log, value, -1)
}

// appendIn appends a record in a leader epoch.
func appendIn(t *testing.T, log *commitlog.Log, value string, epoch int32) int64 {
	t.Helper()
	b := record.NewBuilder(record.BuilderOptions{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1,
		LeaderEpoch: epoch})
	if err := b.Append(testNow.UnixMilli(), nil, []byte(value), nil); err != nil {
		t.Fatal(err)
	}
	info, err := log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{LeaderEpoch: max(epoch, 0)})
	if err != nil {
		t.Fatalf("append: %v", err)
	}
	return info.BaseOffset
}

func exists(t *testing.T, fsys vfs.FS, name string) bool {
	t.Helper()
	_, err := fsys.Stat(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return err == nil
}

func TestDirNames(t *testing.T) {
	for _, c := range []struct {
		name, topic string
		partition   int32
		state       layout.State
		ok          bool
	}{
		{"a-0", "a", 0, "", true},
		{"my-topic.v1-12", "my-topic.v1", 12, "", true},
		{"gone-0.2af08171296f45338c56672857f2958d-delete", "gone", 0, layout.Deleted, true},
		{"ghost-3.6f7caada4be843dbaf633b7373e811e9-stray", "ghost", 3, layout.Stray, true},
		{"copy-3.6f7caada4be843dbaf633b7373e811e9-future", "copy", 3, layout.Future, true},
		{"lost+found", "", 0, "", false},
		{"-1", "", 0, "", false},
		{"a-x", "", 0, "", false},
		{"a-delete", "", 0, layout.Deleted, false},
	} {
		tp, state, ok := parsePartitionDir(c.name)
		if ok != c.ok || ok && (tp.Topic != c.topic || tp.Partition != c.partition || state != c.state) {
			t.Errorf("parsePartitionDir(%q): got %v %q %v, want %s-%d %q %v", c.name, tp, state, ok, c.topic, c.partition,
				c.state, c.ok)
		}
	}
	long := kafka.TopicPartition{Topic: strings.Repeat("x", 249), Partition: 7}
	if got := dirName(long, kafka.ZeroUUID, layout.Stray); len(got) != 255 {
		t.Errorf("renamed folder of a long topic has %d bytes, want %d", len(got), 255)
	}
}

func TestCleanShutdownAndStart(t *testing.T) {
	fsys := vfs.NewMem()
	s := openManager(t, testOptions(fsys, &byHand{}, "/data"))
	tp := kafka.TopicPartition{Topic: "a", Partition: 0}
	log, err := s.Create(tp, kafka.UUID{1}, commitlog.DefaultConfig())
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	for i := range 3 {
		if got := appendOne(t, log, "v"); got != int64(i) {
			t.Fatalf("offset: got %d, want %d", got, i)
		}
	}
	s.WriteHighWatermarks(func(kafka.TopicPartition) (int64, bool) { return 3, true })
	if err := s.Close(7); err != nil {
		t.Fatalf("close: %v", err)
	}
	points, err := vfs.ReadFile(fsys, "/data/recovery-point-offset-checkpoint")
	if err != nil || string(points) != "0\n1\na 0 3\n" {
		t.Errorf("recovery points: got %q, %v", points, err)
	}

	s = openManager(t, testOptions(fsys, &byHand{}, "/data"))
	if clean, epoch := s.CleanShutdown(); !clean || epoch != 7 {
		t.Errorf("clean shutdown: got %v, epoch %d, want true, 7", clean, epoch)
	}
	if exists(t, fsys, "/data/.kafka_cleanshutdown") {
		t.Error("clean marker is there while the set is open")
	}
	if hw := s.HighWatermark(tp); hw != 3 {
		t.Errorf("high watermark: got %d, want 3", hw)
	}
	log, err = s.Log(tp)
	if err != nil || log.EndOffset() != 3 {
		t.Fatalf("log after restart: end %v, error %v, want 3", log.EndOffset(), err)
	}
	if id, err := log.TopicID(); err != nil || id != (kafka.UUID{1}) {
		t.Errorf("topic id after restart: got %v, %v", id, err)
	}
}

func TestSecondSetIsRejected(t *testing.T) {
	fsys := vfs.NewMem()
	s := openManager(t, testOptions(fsys, &byHand{}, "/data"))
	if _, err := Open(testOptions(fsys, &byHand{}, "/data")); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("second open: got %v, want ErrLocked", err)
	}
	if err := s.Close(-1); err != nil {
		t.Fatal(err)
	}
	again, err := Open(testOptions(fsys, &byHand{}, "/data"))
	if err != nil {
		t.Fatalf("open after close: %v", err)
	}
	_ = again.Close(-1)
}

func TestDirectoriesOfTwoNodesAreRejected(t *testing.T) {
	fsys := vfs.NewMem()
	for i, dir := range []string{"/one", "/two"} {
		s, err := Open(testOptions(fsys, &byHand{}, dir))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Format("cluster", int32(i+1)); err != nil {
			t.Fatal(err)
		}
		_ = s.Close(-1)
	}
	_, err := Open(testOptions(fsys, &byHand{}, "/one", "/two"))
	if err == nil || !strings.Contains(err.Error(), "node 2 of cluster cluster") {
		t.Errorf("got %v, want an error that names node 2", err)
	}
	// Nothing stays locked after a rejection.
	if s, err := Open(testOptions(fsys, &byHand{}, "/one")); err != nil {
		t.Errorf("open after refusal: %v", err)
	} else {
		_ = s.Close(-1)
	}
}

func TestPartitionsSpreadOverDirectories(t *testing.T) {
	fsys := vfs.NewMem()
	s := openManager(t, testOptions(fsys, &byHand{}, "/one", "/two"))
	for i := range 6 {
		if _, err := s.Create(kafka.TopicPartition{Topic: "a", Partition: int32(i)}, kafka.UUID{1},
			commitlog.DefaultConfig()); err != nil {
			t.Fatal(err)
		}
	}
	for _, d := range s.Directories() {
		if d.Partitions != 3 {
			t.Errorf("partitions in %s: got %d, want 3", d.Path, d.Partitions)
		}
	}
}

func TestDeletedPartitionWaitsAndGoes(t *testing.T) {
	fsys := vfs.NewMem()
	hand := &byHand{}
	s := openManager(t, testOptions(fsys, hand, "/data"))
	tp := kafka.TopicPartition{Topic: "gone", Partition: 0}
	log, err := s.Create(tp, kafka.UUID{1}, commitlog.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	appendOne(t, log, "still readable")
	slice, err := log.Read(0, commitlog.ReadOptions{MaxBytes: 1000, UpTo: 1})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Delete(tp); err != nil {
		t.Fatalf("delete: %v", err)
	}
	if _, err := s.Log(tp); !errors.Is(err, ErrUnknownPartition) {
		t.Errorf("log of a deleted partition: got %v, want ErrUnknownPartition", err)
	}
	partitionDirs, _ := fsys.ReadDir("/data")
	renamed := ""
	for _, f := range partitionDirs {
		if strings.HasPrefix(f.Name(), "gone-0.") && strings.HasSuffix(f.Name(), "-delete") {
			renamed = f.Name()
		}
	}
	if renamed == "" {
		t.Fatalf("no -delete folder in %v", partitionDirs)
	}
	hand.runAfter()
	if exists(t, fsys, filepath.Join("/data", renamed)) {
		t.Error("deleted folder is still there after its delay")
	}
	if b, err := slice.Bytes(); err != nil || len(b) == 0 {
		t.Errorf("a read in flight lost its bytes: %d bytes, %v", len(b), err)
	}
	slice.Release()
}

func TestUnassignedPartitionIsMarkedStrayNotRemoved(t *testing.T) {
	fsys := vfs.NewMem()
	s := openManager(t, testOptions(fsys, &byHand{}, "/data"))
	log, err := s.Create(kafka.TopicPartition{Topic: "ghost", Partition: 0}, kafka.UUID{9}, commitlog.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	appendOne(t, log, "kept")
	if err := s.Close(-1); err != nil {
		t.Fatal(err)
	}
	s, err = Open(testOptions(fsys, &byHand{}, "/data"))
	if err != nil {
		t.Fatal(err)
	}
	none := func(kafka.TopicPartition, kafka.UUID) Assignment {
		return Assignment{Config: commitlog.DefaultConfig()}
	}
	if err := s.Load(context.Background(), none); err != nil {
		t.Fatalf("load: %v", err)
	}
	entries, _ := fsys.ReadDir("/data")
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "ghost-0.") && strings.HasSuffix(e.Name(), "-stray") {
			if data, err := vfs.ReadFile(fsys, filepath.Join("/data", e.Name(), "00000000000000000000.log")); err != nil ||
				len(data) == 0 {
				t.Errorf("stray log: %d bytes, %v", len(data), err)
			}
			return
		}
	}
	t.Errorf("no stray folder in %v", entries)
}

func TestUnknownDirStopsLoading(t *testing.T) {
	fsys := vfs.NewMem()
	if err := fsys.MkdirAll("/data/photos", 0o755); err != nil {
		t.Fatal(err)
	}
	s, err := Open(testOptions(fsys, &byHand{}, "/data"))
	if err != nil {
		t.Fatal(err)
	}
	err = s.Load(context.Background(), nil)
	var name *NameError
	if !errors.As(err, &name) || name.Name != "photos" {
		t.Errorf("got %v, want *NameError for photos", err)
	}
}

func TestOnlyAHeldLockNamesAnotherProcess(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	_, err := Open(testOptions(vfs.OS(), &byHand{}, file))
	if !errors.Is(err, syscall.ENOTDIR) || strings.Contains(err.Error(), "another process") {
		t.Errorf("opening a plain file: %v", err)
	}
}
