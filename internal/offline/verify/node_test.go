//go:build long

package verify_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/offlinetest"
	"tidemark/tidemarktest"
	"tidemark/vfs"
)

// node is a broker with its log directories.
type node struct {
	*tidemarktest.Broker
	dirs  []string
	admin *kadm.Client
}

// startNode starts a broker over n log directories.
func startNode(t *testing.T, n int) *node {
	t.Helper()
	at := t.TempDir()
	var dirs []string
	for i := range n {
		dirs = append(dirs, filepath.Join(at, fmt.Sprintf("disk%d", i+1)))
	}
	b := tidemarktest.Start(t, tidemarktest.Options{Dir: dirs[0], Config: map[string]string{
		"log.dirs": strings.Join(dirs, ","), "log.retention.check.interval.ms": "50", "log.cleaner.backoff.ms": "50",
		"replica.high.watermark.checkpoint.interval.ms": "50",
	}})
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return &node{b, dirs, kadm.NewClient(client)}
}

// topic creates a topic and writes batches of ten records. It uses a new client, which cannot have cached an earlier
// topic with the same name.
func (n *node) topic(name string, partitions int32, batches int, configs map[string]string) error {
	ctx := context.Background()
	if err := n.CreateTopic(ctx, name, partitions, configs); err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Addr()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.UnknownTopicRetries(-1))
	if err != nil {
		return err
	}
	defer client.Close()
	for range batches {
		records := make([]*kgo.Record, 10)
		for i := range records {
			records[i] = &kgo.Record{Topic: name, Key: []byte{byte(i)}, Value: make([]byte, 100)}
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

// look verifies whole log directories.
func look(t *testing.T, dirs ...string) (*verify.Summary, []verify.Finding) {
	t.Helper()
	fsys := vfs.OS()
	targets, err := target.Resolve(fsys, dirs)
	if err != nil {
		t.Fatal(err)
	}
	var found []verify.Finding
	s := offlinetest.Settings(t, fsys, nil)
	s.AddSearchDirs(dirs)
	summary, err := verify.Run(context.Background(), fsys, targets, verify.Options{
		Settings: s, LogDirs: target.LogDirs(fsys, dirs), Report: func(f verify.Finding) { found = append(found, f) },
		Unreadable: func(t target.Target, err error) {
			found = append(found, verify.Finding{What: t.Name() + ": " + err.Error()})
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return summary, found
}

func expectIntact(t *testing.T, what string, dirs ...string) {
	t.Helper()
	if summary, found := look(t, dirs...); len(found) > 0 || !summary.Intact {
		t.Errorf("%s is not whole:\n%s", what, offlinetest.Texts(found))
	}
}

// withoutTemporaries hides the files that a running broker may rename between the listing and the copy.
type withoutTemporaries struct{ fs.FS }

func (w withoutTemporaries) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(w.FS, name)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".tmp") }), err
}

// copyDir copies a log directory to a separate location.
func copyDir(t *testing.T, dir string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(to, withoutTemporaries{os.DirFS(dir)}); err != nil {
		t.Fatal(err)
	}
	return to
}

var partitionFolder = regexp.MustCompile(`^[a-z_]+-\d+$`)

// TestSeveralLogDirs verifies a node's two log directories: alone and together, in place and copied, after a stop and
// after a kill. They must be intact. Each removed partition must be detected, through the metadata log in the other
// directory or through the checkpoints in its own.
func TestSeveralLogDirs(t *testing.T) {
	n := startNode(t, 2)
	for name, partitions := range map[string]int32{"many": 5, "one": 1, "other": 1, "deleted": 3} {
		if err := n.topic(name, partitions, 12, nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := n.admin.DeleteTopics(context.Background(), "deleted"); err != nil {
		t.Fatal(err)
	}
	expectIntact(t, "a directory in use", n.dirs...)
	killed := []string{copyDir(t, n.dirs[0]), copyDir(t, n.dirs[1])}
	expectIntact(t, "what a kill leaves", killed...)
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	expectIntact(t, "what a stop leaves", n.dirs...)
	for _, dir := range n.dirs {
		expectIntact(t, "one of two directories", dir)
		expectIntact(t, "one of two directories, copied away", copyDir(t, dir))
	}
	tried := 0
	for i, dir := range n.dirs {
		entries, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if !partitionFolder.MatchString(e.Name()) || e.Name() == "__cluster_metadata-0" {
				continue
			}
			tried++
			away := filepath.Join(t.TempDir(), e.Name())
			if err := os.Rename(filepath.Join(dir, e.Name()), away); err != nil {
				t.Fatal(err)
			}
			for _, named := range [][]string{n.dirs, {dir}, {copyDir(t, dir)}} {
				summary, found := look(t, named...)
				if summary.MissingPartitions != 1 || summary.Intact {
					t.Errorf("%s is missing, disk%d: %v says\n%s", e.Name(), i+1, named, offlinetest.Texts(found))
				}
			}
			if err := os.Rename(away, filepath.Join(dir, e.Name())); err != nil {
				t.Fatal(err)
			}
		}
	}
	if tried != 7 {
		t.Errorf("%d partitions were taken away", tried)
	}
}

// A running broker's directory without a segment is a loss only if the partition is known to be older than the check.
func TestDirWithoutSegmentInUse(t *testing.T) {
	n := startNode(t, 1)
	dir := n.dirs[0]
	hollow := func(name string) {
		folder := filepath.Join(dir, name)
		if err := errors.Join(os.RemoveAll(folder), os.Mkdir(folder, 0o755),
			os.WriteFile(filepath.Join(folder, "partition.metadata.tmp"), nil, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	hollow("new-0")
	expectIntact(t, "a directory with a partition in the making", dir)

	if err := n.topic("old", 1, 1, nil); err != nil {
		t.Fatal(err)
	}
	eventually.True(t, "a checkpoint", func() bool { return inCheckpoint(t, dir, kafka.TopicPartition{Topic: "old"}) })
	hollow("old-0")
	if summary, found := look(t, dir); summary.MissingPartitions != 1 {
		t.Errorf("a partition has lost its segments:\n%s", offlinetest.Texts(found))
	}
}

// TestVerifyWhileBrokerRuns verifies directories repeatedly while the broker creates, fills, rolls, compacts and
// deletes logs.
func TestVerifyWhileBrokerRuns(t *testing.T) {
	n := startNode(t, 2)
	if err := n.topic("stays", 4, 20, map[string]string{"internal.segment.bytes": "4000"}); err != nil {
		t.Fatal(err)
	}
	done, rounds := make(chan struct{}), 5
	var work sync.WaitGroup
	for i, configs := range []map[string]string{
		{"retention.bytes": "5000"}, {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"},
		{"file.delete.delay.ms": "1", "retention.bytes": "0"},
	} {
		configs["internal.segment.bytes"] = "3000"
		work.Go(func() {
			for round := 0; ; round++ {
				name := fmt.Sprintf("comes-and-goes-%d", i)
				if err := n.topic(name, 3, 15, configs); err != nil {
					t.Error(err)
					return
				}
				if _, err := n.admin.DeleteTopics(context.Background(), name); err != nil {
					t.Error(err)
					return
				}
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}
	for range rounds {
		expectIntact(t, "a directory in use", n.dirs...)
		expectIntact(t, "one directory in use", n.dirs[1])
	}
	close(done)
	work.Wait()
	away := filepath.Join(t.TempDir(), "stays-0")
	for _, dir := range n.dirs {
		if _, err := os.Stat(filepath.Join(dir, "stays-0")); err != nil {
			continue
		}
		for !inCheckpoint(t, dir, kafka.TopicPartition{Topic: "stays"}) { // verify ignores a brand-new partition
			expectIntact(t, "a directory in use", dir)
		}
		if err := os.Rename(filepath.Join(dir, "stays-0"), away); err == nil {
			if summary, found := look(t, n.dirs...); summary.MissingPartitions != 1 {
				t.Errorf("a partition was taken away from a broker at work:\n%s", offlinetest.Texts(found))
			}
			if err := os.Rename(away, filepath.Join(dir, "stays-0")); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// inCheckpoint reports whether the high watermark checkpoint lists a partition.
func inCheckpoint(t *testing.T, dir string, tp kafka.TopicPartition) bool {
	t.Helper()
	lines, err := checkpoint.ReadOffsets(vfs.OS(), filepath.Join(dir, checkpoint.HighWatermarkFile))
	if err != nil {
		t.Fatal(err)
	}
	_, listed := lines[tp]
	return listed
}
