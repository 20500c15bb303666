package logcmd

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"tidemark"
	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/clitest"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/logtest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// countCalls runs a log command that must succeed, and counts its calls of one kind for the names with a suffix.
func countCalls(t *testing.T, base vfs.FS, op faultfs.Op, suffix, line string) (stdout string, calls int64) {
	t.Helper()
	fsys, counter := offlinetest.CountCalls(base, op, suffix)
	command := func(env *cli.Env) *cobra.Command {
		o := newOptions(env)
		o.FS = fsys
		return logCommand(o)
	}
	stdout, stderr, status := clitest.Commands{command}.Call(t, strings.Fields("log "+line)...)
	if status != 0 {
		t.Fatalf("%s: status %d\n%s%s", line, status, stdout, stderr)
	}
	return stdout, counter.Load()
}

// manyPartitions returns a log directory whose partitions all have a line in the checkpoint of start offsets.
func manyPartitions(t *testing.T, n int32) string {
	dir, starts := filepath.Join(t.TempDir(), "logs"), checkpoint.Offsets{}
	store := must.Value(tidemark.Open(dir, tidemark.Options{}))
	for p := range n {
		must.Value(must.Value(store.Create("t", p)).Append(tidemark.Record{}, tidemark.Record{Key: []byte("k")}))
		starts[kafka.TopicPartition{Topic: "t", Partition: p}] = 1
	}
	must.Succeed(t, store.Close())
	must.Succeed(t, checkpoint.WriteOffsets(vfs.OS(), filepath.Join(dir, checkpoint.LogStartOffsetFile), starts))
	return dir
}

func TestPartitionsShareTheFilesOfTheirLogDirectory(t *testing.T) {
	few, many := manyPartitions(t, 2), manyPartitions(t, 8)
	for _, command := range []string{"ls", "cat", "cat --to now", "cat --tail 1", "find --time 0", "top", "histogram",
		"stats", "verify", "repair", "summarize", "report -o -", "export -o OUT"} {
		opens := func(dir string) int64 {
			line := strings.Replace(command, "OUT", t.TempDir(), 1) + mayBePartial + " " + dir
			_, n := countCalls(t, vfs.OS(), faultfs.Open, "offset-checkpoint", line)
			return n
		}
		if a, b := opens(few), opens(many); a == 0 || b != a {
			t.Errorf("%s opens %d checkpoints for 2 partitions, and %d for 8", command, a, b)
		}
	}
	listings := func(dir string) int64 {
		paths := must.Value(filepath.Glob(filepath.Join(dir, "t-*")))
		_, n := countCalls(t, vfs.OS(), faultfs.ReadDir, dir, "ls"+mayBePartial+" "+strings.Join(paths, " "))
		return n
	}
	if a, b := listings(few), listings(many); a == 0 || b != a {
		t.Errorf("DIR/t-* lists the log directory %d times for 2 partitions, and %d times for 8", a, b)
	}
}

func TestLongTransactionNeedsFewSnapshots(t *testing.T) {
	for _, commit := range []bool{false, true} {
		written, history := logtest.LongTransaction(t, 300, commit)
		stdout, _ := countCalls(t, written.Disk, faultfs.Open, "", "cat --format raw"+mayBePartial+" /data/t-0")
		if got, want := strings.Count(stdout, "value"), len(history.Committed()); got != want {
			t.Errorf("committed %t: %d records, want %d", commit, got, want)
		}
		_, opened := countCalls(t, written.Disk, faultfs.Open, ".snapshot", "cat --to offset:1"+mayBePartial+" /data/t-0")
		if opened > 30 {
			t.Errorf("committed %t: the first record needs %d of 300 snapshots", commit, opened)
		}
	}
}

func TestHugeCountsAllocateNothingInAdvance(t *testing.T) {
	dir := manyPartitions(t, 2)
	for _, command := range []string{"verify --jobs", "cat --limit",
		"cat --sort time --limit", "cat --max-records", "cat --last", "cat --tail", "report -o - --max-partitions"} {
		for _, n := range []int64{1_000_000_000, 1<<63 - 1} {
			if _, stderr, status := callLog(t, fmt.Sprint(command, " ", n, mayBePartial), dir); status != 0 {
				t.Errorf("%s %d: status %d\n%s", command, n, status, stderr)
			}
		}
	}
}

func TestPlainTextNeedsNoAllocation(t *testing.T) {
	p, out := recordPrinter{zone: time.FixedZone("", 3600)}, make([]byte, 0, 100)
	r := &inspect.DecodedRecord{Record: inspect.Record{Offset: 7, Timestamp: 1_700_000_000_042, Key: []byte("key"),
		Value: []byte("a plain value")}}
	allocations := testing.AllocsPerRun(10, func() { out, _ = p.text(out[:0], r) })
	if want := "7\t2023-11-14T23:13:20.042+01:00\tkey\ta plain value\n"; string(out) != want || allocations > 0 {
		t.Errorf("%q with %v allocations", out, allocations)
	}
}
