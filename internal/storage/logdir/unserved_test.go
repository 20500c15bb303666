package logdir

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

const (
	unique       = ".6f7caada4be843dbaf633b7373e811e9"
	firstSegment = "00000000000000000000.log"
	cleanMarker  = ".kafka_cleanshutdown"
)

// fillPartition creates a partition with n records and closes the manager.
func fillPartition(t *testing.T, fsys vfs.FS, tp kafka.TopicPartition, n int, dirs ...string) {
	t.Helper()
	s := openManager(t, testOptions(fsys, &byHand{}, dirs...))
	log, err := s.Create(tp, kafka.UUID{1}, commitlog.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	for range n {
		appendOne(t, log, "0123456789")
	}
	if err := s.Close(-1); err != nil {
		t.Fatal(err)
	}
}

func copyDir(t *testing.T, fsys vfs.FS, from, to string) {
	t.Helper()
	entries, err := fsys.ReadDir(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := fsys.MkdirAll(to, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		data, err := vfs.ReadFile(fsys, filepath.Join(from, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, fsys, filepath.Join(to, e.Name()), data)
	}
}

func writeFile(t *testing.T, fsys vfs.FS, name string, data []byte) {
	t.Helper()
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(data, 0)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// zero overwrites part of a file with zeros, like a block that a power loss left unwritten.
func zero(t *testing.T, fsys vfs.FS, name string, pos, n int) {
	t.Helper()
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		t.Fatal(err)
	}
	copy(data[pos:], make([]byte, n))
	writeFile(t, fsys, name, data)
}

func remove(t *testing.T, fsys vfs.FS, name string) {
	t.Helper()
	if err := fsys.RemoveAll(name); err != nil {
		t.Fatal(err)
	}
}

// movedHalf builds two directories without clean shutdown markers. One holds a partition of 10 records. The other holds
// a future replica that is corrupt from the fourth record on.
func movedHalf(t *testing.T) (fsys *vfs.Mem, original, copied string) {
	t.Helper()
	fsys = vfs.NewMem()
	fillPartition(t, fsys, partitionA, 10, "/one", "/two")
	original, copied = "/one/a-0", "/two/a-0"+unique+"-future"
	copyDir(t, fsys, original, copied)
	size := len(mustRead(t, fsys, filepath.Join(copied, firstSegment))) / 10
	zero(t, fsys, filepath.Join(copied, firstSegment), 3*size+8, size)
	remove(t, fsys, "/one/"+cleanMarker)
	remove(t, fsys, "/two/"+cleanMarker)
	return fsys, original, copied
}

func mustRead(t *testing.T, fsys vfs.FS, name string) []byte {
	t.Helper()
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// Kafka replaces the original with a future replica from a clean directory, so a corrupt future replica must be
// truncated.
func TestFutureReplicaIsTruncatedWhereItIsCorrupt(t *testing.T) {
	fsys, _, copied := movedHalf(t)
	s := openManager(t, testOptions(fsys, &byHand{}, "/one", "/two"))
	log := s.Futures("/two")[partitionA]
	if log == nil || log.EndOffset() != 3 {
		t.Fatalf("copy: got %v, want one that ends at 3", log)
	}
	if log, err := s.Log(partitionA); err != nil || log.EndOffset() != 10 {
		t.Errorf("original: %v", err)
	}
	if err := s.Close(-1); err != nil {
		t.Fatal(err)
	}
	if !exists(t, fsys, "/two/"+cleanMarker) {
		t.Error("no clean marker, although all was checked")
	}
	if got := string(mustRead(t, fsys, "/two/recovery-point-offset-checkpoint")); got != "0\n1\na 0 3\n" {
		t.Errorf("recovery points beside the copy: %q", got)
	}
	if _, err := fsys.Stat(copied); err != nil {
		t.Errorf("the copy: %v", err)
	}
}

// If the original lacks the corrupt records, the future replica is left alone. Its directory gets no clean shutdown
// marker, so that Kafka checks the future replica itself.
func TestCorruptFutureWithoutOriginalIsNotTruncated(t *testing.T) {
	fsys, original, copied := movedHalf(t)
	log := mustRead(t, fsys, filepath.Join(original, firstSegment))
	writeFile(t, fsys, filepath.Join(original, firstSegment), log[:len(log)/2])
	before := mustRead(t, fsys, filepath.Join(copied, firstSegment))
	s := openManager(t, testOptions(fsys, &byHand{}, "/one", "/two"))
	if len(s.Futures("/two")) != 0 {
		t.Error("the damaged copy was taken in")
	}
	if err := s.Close(-1); err != nil {
		t.Fatal(err)
	}
	if exists(t, fsys, "/two/"+cleanMarker) || !exists(t, fsys, "/one/"+cleanMarker) {
		t.Error("clean markers: want one in /one alone")
	}
	if !bytes.Equal(mustRead(t, fsys, filepath.Join(copied, firstSegment)), before) {
		t.Error("the copy was changed")
	}
}

// A copy is deleted with its partition, or when its move is cancelled.
func TestFutureReplicaIsDeletedWithItsPartition(t *testing.T) {
	for _, drop := range []func(*Manager) error{
		func(s *Manager) error { return s.Delete(partitionA) },
		func(s *Manager) error { return s.Move(partitionA, "/one") },
	} {
		fsys, _, copied := movedHalf(t)
		hand := &byHand{}
		s := openManager(t, testOptions(fsys, hand, "/one", "/two"))
		if err := drop(s); err != nil {
			t.Fatal(err)
		}
		if exists(t, fsys, copied) || len(s.Futures("/two")) != 0 {
			t.Error("the copy is still there")
		}
		hand.runAfter()
		for _, name := range names(t, fsys, "/two") {
			if strings.HasPrefix(name, "a-0") {
				t.Errorf("%s is left", name)
			}
		}
	}
}

func names(t *testing.T, fsys vfs.FS, dir string) (names []string) {
	t.Helper()
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// If the source disk is lost after the cluster has recorded the move, the future replica becomes the partition.
func TestFutureReplicaBecomesThePartition(t *testing.T) {
	for _, moved := range []bool{true, false} {
		fsys, original, copied := movedHalf(t)
		remove(t, fsys, original)
		s, err := Open(testOptions(fsys, &byHand{}, "/one", "/two"))
		if err != nil {
			t.Fatal(err)
		}
		a := Assignment{Assigned: true, Config: commitlog.DefaultConfig(), Directory: s.Directories()[0].ID}
		if moved {
			a.Directory = s.Directories()[1].ID
		}
		if err := s.Load(t.Context(), func(kafka.TopicPartition, kafka.UUID) Assignment { return a }); err != nil {
			t.Fatal(err)
		}
		log, err := s.Log(partitionA)
		if moved && (err != nil || log.EndOffset() != 10 || exists(t, fsys, copied)) {
			t.Errorf("moved: the copy is not the partition: %v", err)
		}
		if !moved && !errors.Is(err, ErrUnknownPartition) {
			t.Errorf("not moved: got %v, want ErrUnknownPartition", err)
		}
		_ = s.Close(-1)
	}
}

// A clean shutdown marker also covers -stray directories, so it is not written if such a partition directory cannot be
// checked.
func TestStrayDirsAreCheckedBeforeTheDirectoryIsClean(t *testing.T) {
	for _, broken := range []bool{false, true} {
		fsys := vfs.NewMem()
		fillPartition(t, fsys, partitionA, 3, "/one")
		stray := "/one/a-0" + unique + "-stray"
		copyDir(t, fsys, "/one/a-0", stray)
		log := mustRead(t, fsys, filepath.Join(stray, firstSegment))
		writeFile(t, fsys, filepath.Join(stray, firstSegment), append(log, "a torn batch"...))
		if broken {
			writeFile(t, fsys, filepath.Join(stray, "partition.metadata"), []byte("?"))
		}
		remove(t, fsys, "/one/"+cleanMarker)
		s := openManager(t, testOptions(fsys, &byHand{}, "/one"))
		if err := s.Close(-1); err != nil {
			t.Fatal(err)
		}
		if exists(t, fsys, "/one/"+cleanMarker) == broken {
			t.Errorf("broken %v: the clean marker is wrong", broken)
		}
		if got := mustRead(t, fsys, filepath.Join(stray, firstSegment)); !broken && !bytes.Equal(got, log) {
			t.Errorf("the stray log has %d bytes, want %d", len(got), len(log))
		}
	}
}

// If a partition is in two directories, one partition directory becomes stray. That partition directory must be checked
// too.
func TestDuplicateIsCheckedAsAStray(t *testing.T) {
	fsys := vfs.NewMem()
	fillPartition(t, fsys, partitionA, 3, "/one", "/two")
	copyDir(t, fsys, "/one/a-0", "/two/a-0")
	log := mustRead(t, fsys, filepath.Join("/one/a-0", firstSegment))
	writeFile(t, fsys, filepath.Join("/one/a-0", firstSegment), append(log, "a torn batch"...))
	remove(t, fsys, "/one/"+cleanMarker)
	s, err := Open(testOptions(fsys, &byHand{}, "/one", "/two"))
	if err != nil {
		t.Fatal(err)
	}
	a := Assignment{Assigned: true, Config: commitlog.DefaultConfig(), Directory: s.Directories()[1].ID}
	if err := s.Load(t.Context(), func(kafka.TopicPartition, kafka.UUID) Assignment { return a }); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(-1); err != nil {
		t.Fatal(err)
	}
	for _, name := range names(t, fsys, "/one") {
		if strings.HasSuffix(name, "-stray") {
			if got := mustRead(t, fsys, filepath.Join("/one", name, firstSegment)); !bytes.Equal(got, log) {
				t.Errorf("the stray log has %d bytes, want %d", len(got), len(log))
			}
			return
		}
	}
	t.Error("no folder is stray")
}

// A partition must not get the high watermark of its future replica, even if the future replica's directory is listed
// first.
func TestHighWatermarkIsOfThePartitionsDirectory(t *testing.T) {
	fsys, _, _ := movedHalf(t)
	writeFile(t, fsys, "/one/replication-offset-checkpoint", []byte("0\n1\na 0 10\n"))
	writeFile(t, fsys, "/two/replication-offset-checkpoint", []byte("0\n1\na 0 2\n"))
	s := openManager(t, testOptions(fsys, &byHand{}, "/two", "/one"))
	if hw := s.HighWatermark(partitionA); hw != 10 {
		t.Errorf("got %d, want 10", hw)
	}
}

func TestMissingPartitionStaysOfflineUntilItIsDeleted(t *testing.T) {
	fsys := vfs.NewMem()
	fillPartition(t, fsys, partitionA, 5, "/one")
	remove(t, fsys, "/one/a-0")
	var s *Manager
	for restarts := range 2 { // the checkpoint entries must outlast a run
		if s != nil {
			must.Succeed(t, s.Close(-1))
		}
		s = openManager(t, testOptions(fsys, &byHand{}, "/one"))
		// A full disk has prevented the creation of partitionB.
		s.KeepMissingOffline(func() []NewPartition {
			return []NewPartition{{Partition: partitionA}, {Partition: partitionB, Directory: s.Directories()[0].ID}}
		})
		_, err := s.Create(partitionA, kafka.UUID{1}, commitlog.DefaultConfig())
		if !errors.As(err, new(*OfflineError)) || len(s.BrokenLinks()) != 1 {
			t.Fatalf("after %d restarts: %v; offline partitions %v", restarts, err, s.BrokenLinks())
		}
	}
	_ = s.Delete(partitionA) // it has no log
	must.Value(s.Create(partitionA, kafka.UUID{2}, commitlog.DefaultConfig()))
}

// A -delete directory that survives a kill gets what is left of the delay.
func TestDeletedDirsWaitForTheSetDelay(t *testing.T) {
	fsys := vfs.NewMem()
	fsys.SetClock(func() time.Time { return testNow.Add(-345) })
	if err := fsys.MkdirAll("/one/a-0"+unique+"-delete", 0o755); err != nil {
		t.Fatal(err)
	}
	hand := &delays{}
	o := testOptions(fsys, hand, "/one")
	o.Settings.DeleteDelay = 12345
	s := openManager(t, o)
	topic := commitlog.DefaultConfig()
	topic.FileDeleteDelayMs = 1 // Kafka uses only the broker's default
	if _, err := s.Create(partitionB, kafka.UUID{1}, topic); err != nil {
		t.Fatal(err)
	}
	if err := s.Delete(partitionB); err != nil {
		t.Fatal(err)
	}
	if hand.of(12345) != 1 || hand.of(12000) != 1 {
		t.Errorf("the delays are %v", hand.asked)
	}
}

// delays is a scheduler that records the delay of each task.
type delays struct {
	byHand
	asked []time.Duration
}

func (s *delays) After(delay time.Duration, task func()) {
	s.asked = append(s.asked, delay)
	s.byHand.After(delay, task)
}

func (s *delays) of(delay time.Duration) (n int) {
	for _, d := range s.asked {
		if d == delay {
			n++
		}
	}
	return n
}
