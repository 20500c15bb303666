package logdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// unmounted returns a clean log directory in which a-0, with five records, is a link to a missing target.
func unmounted(t *testing.T) (dir, target string, mount func()) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "data")
	fillPartition(t, vfs.OS(), partitionA, 5, dir)
	target = moveAndLink(t, filepath.Join(dir, "a-0"))
	succeed(t, os.Rename(target, target+".aside"))
	return dir, target, func() { succeed(t, os.RemoveAll(target), os.Rename(target+".aside", target)) }
}

// The periodic work loads a partition whose disk is mounted late. The log is recovered unless it is known to be clean,
// even if a whole run without the disk lies in between.
func TestLinkedPartitionReturns(t *testing.T) {
	for lost, recovered := range map[string]int64{"nothing": 0, cleanMarker: 1, checkpoint.RecoveryPointFile: 1} {
		t.Run("without "+lost, func(t *testing.T) {
			dir, _, mount := unmounted(t)
			succeed(t, os.RemoveAll(filepath.Join(dir, lost)))
			succeed(t, openManager(t, testOptions(vfs.OS(), &byHand{}, dir)).Close(-1))

			hand, online := &byHand{}, 0
			o := testOptions(vfs.OS(), hand, dir)
			o.Metrics = &commitlog.Metrics{}
			o.Online = func(_ string, tps []kafka.TopicPartition) { online += len(tps) }
			s := openManager(t, o)
			mount()
			for _, task := range hand.every {
				task()
			}
			log, err := s.Log(partitionA)
			succeed(t, err)
			if got := o.Metrics.SegmentsRecovered.Load(); got != recovered || online != 1 || len(s.BrokenLinks()) > 0 {
				t.Errorf("%d segments recovered, want %d; %d online; broken: %v", got, recovered, online, s.BrokenLinks())
			}
			if got := appendOne(t, log, "v"); got != 5 {
				t.Errorf("appended at %d, want 5", got)
			}
			succeed(t, s.Close(-1))
			if !exists(t, vfs.OS(), filepath.Join(dir, cleanMarker)) {
				t.Error("every folder was checked, but there is no clean marker")
			}
		})
	}
}

func TestBrokenLinkKeepsItsCheckpointEntries(t *testing.T) {
	dir, _, _ := unmounted(t)
	const want = "0\n1\na 0 5\n"
	files := []string{checkpoint.RecoveryPointFile, checkpoint.LogStartOffsetFile, checkpoint.HighWatermarkFile}
	for _, name := range files {
		writeFile(t, vfs.OS(), filepath.Join(dir, name), []byte(want))
	}
	s := openManager(t, testOptions(vfs.OS(), &byHand{}, dir))
	s.Checkpoint()
	s.WriteHighWatermarks(func(kafka.TopicPartition) (int64, bool) { return 0, true })
	for _, name := range files {
		if got := mustRead(t, vfs.OS(), filepath.Join(dir, name)); string(got) != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	succeed(t, s.Close(-1))
}

// A target that is empty, belongs to another partition or cannot be loaded keeps only its own partition offline.
func TestUnusableTargetOfALink(t *testing.T) {
	dir, target, mount := unmounted(t)
	failing := true
	o := testOptions(faultfs.Wrap(vfs.OS(), faultfs.Func(func(op faultfs.Op, name string) error {
		if failing && strings.Contains(name, "/a-0/0") {
			return &fs.PathError{Op: string(op), Path: name, Err: syscall.EIO}
		}
		return nil
	})), &byHand{}, dir)
	o.Metrics = &commitlog.Metrics{}
	s := openManager(t, o)
	other, err := s.Create(partitionB, kafka.UUID{2}, commitlog.DefaultConfig())
	succeed(t, err)
	staysOffline := func(why string) {
		t.Helper()
		s.RetryOffline()
		if links := s.BrokenLinks(); len(links) != 1 || !strings.Contains(links[0].Err.Error(), why) {
			t.Fatalf("got %v, want a-0 with %q", links, why)
		}
		succeed(t, s.Directories()[0].Err)
	}
	staysOffline("broken symbolic link")
	succeed(t, os.Mkdir(target, 0o755))
	staysOffline("may not be mounted")
	succeed(t, os.Remove(target), os.Symlink(other.Dir(), target))
	staysOffline("the same directory")
	mount()
	staysOffline(syscall.EIO.Error())
	failing = false
	staysOffline(syscall.EIO.Error()) // the backoff skips one run
	s.RetryOffline()
	if _, err := s.Log(partitionA); err != nil || o.Metrics.SegmentsRecovered.Load() != 1 {
		t.Errorf("after a failed attempt, %d segments were recovered: %v", o.Metrics.SegmentsRecovered.Load(), err)
	}
	succeed(t, s.Close(-1))
}

func TestReturnedPartitionIsFlushedAfterItsRecovery(t *testing.T) {
	dir, _, mount := unmounted(t)
	points := filepath.Join(dir, checkpoint.RecoveryPointFile)
	succeed(t, os.Remove(points))
	s := openManager(t, testOptions(vfs.OS(), &byHand{}, dir))
	if _, err := s.Create(partitionA, kafka.UUID{1}, commitlog.DefaultConfig()); !errors.As(err, new(*OfflineError)) {
		t.Errorf("creating the partition again: %v", err)
	}
	mount()
	s.RetryOffline()
	if got, want := string(mustRead(t, vfs.OS(), points)), "0\n1\na 0 5\n"; got != want {
		t.Errorf("recovery points %q, want %q", got, want)
	}
	succeed(t, s.Close(-1))
}
