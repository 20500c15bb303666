package logcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/repo"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

// storedCluster returns the log directories of three brokers. Of the topic "copies", they have the partitions 0 and 1,
// 1 and 2, and 0 and 2.
func storedCluster(t *testing.T) (n1, n2, n3 string) {
	dir := t.TempDir()
	if r := proc.Run(t, "", "tar", "-xzf", repo.Path("test/released/testdata/9b3b8f68/cluster.tar.gz"), "-C",
		dir); r.Exit != 0 {
		t.Fatal(r.Stderr)
	}
	return dir + "/n1", dir + "/n2", dir + "/n3"
}

// expectOmitted checks the sentence, the JSON object and the exit status of --fail-if-partial.
func expectOmitted(t *testing.T, kind, sentence, command string, paths ...string) {
	t.Helper()
	out, errs, status := callLog(t, command+" --json --fail-if-partial", paths...)
	if status != 1 || !strings.Contains(errs, sentence) || !strings.Contains(out, `{"type":"omitted","kind":"`+kind) {
		t.Errorf("%s %s: status %d, want %s and %q in\n%.300s\n%s", command, paths, status, kind, sentence, out, errs)
	}
}

func expectComplete(t *testing.T, command string, paths ...string) {
	t.Helper()
	if _, errs, status := callLog(t, command+" --fail-if-partial", paths...); status != 0 {
		t.Errorf("%s %s: status %d\n%s", command, paths, status, errs)
	}
}

const onOtherBrokers = "copies: 2 of 3 partitions; partition 2 is on other brokers (2 and 3)"

func TestEveryCommandNamesPartitionsOnOtherBrokers(t *testing.T) {
	n1, _, _ := storedCluster(t)
	const field = `"omitted":[{"kind":"other-brokers","topic":"copies","partitions":[2],`
	for command, want := range map[string]string{
		"cat --key none": "", "top": "", "summarize": "", "index": "",
		"cut --key none": field, "ls": field, "ls --sort size": field,
		"find --time 0": field, "stats": field, "txns": field, "histogram": field, "verify": field, "repair": field,
		"diff " + n1: field, "export -o " + t.TempDir(): field, "export --format parquet -o " + t.TempDir(): field,
	} {
		fails := !slices.Contains([]string{"verify", "repair", "summarize", "index"}, command)
		out, errs, status := callLog(t, command+" --json --topic copies", n1)
		if status > 1 || (status == 1) != fails || strings.Count(errs, onOtherBrokers) != 1 ||
			!strings.Contains(out, want) || strings.Contains(out, `"type":"omitted"`) != fails {
			t.Errorf("%s: status %d\n%.300s\n%s", command, status, out, errs)
		}
	}
	out := expectLog(t, "cat --json --topic copies "+n1+mayBePartial, 0, onOtherBrokers)
	if strings.Contains(out, "omit") {
		t.Errorf("a script that visits each broker gets %s", out)
	}
	if out, _, _ := callLog(t, "report --topic copies -o -", n1); !strings.Contains(out, onOtherBrokers) {
		t.Error("the report does not name the partition")
	}
	if out, errs, _ := callLog(t, "as-of 2100-01-01", n1, n1+"-copy"); !strings.Contains(out, "2 of 3 partitions of") {
		t.Errorf("as-of printed\n%s%s", out, errs)
	}
	if _, errs, _ := callLog(t, "find --time 0 --topic copies", n1); !strings.Contains(errs, "(only among") {
		t.Errorf("find printed\n%s", errs)
	}
	expectLog(t, "verify --fail-if-partial --topic copies "+n1, 1, "INCOMPLETE: ")
	expectOmitted(t, "other-brokers", "__consumer_offsets: 1 of 2 partitions", "groups", n1)
}

func TestOnlySelectedPartitionsCountAsOmitted(t *testing.T) {
	n1, n2, n3 := storedCluster(t)
	var once string
	for _, dir := range []string{n1 + "/copies-0", n1 + "/copies-1", n2 + "/copies-2"} {
		once += expectLog(t, "cat --json "+dir, 0)
	}
	if got := expectLog(t, "cat --json --topic copies "+n1+" "+n2+" "+n3, 0, "its most recent replica"); got != once {
		t.Errorf("got %d lines from all replicas, want %d", strings.Count(got, "\n"), strings.Count(once, "\n"))
	}
	expectComplete(t, "cat --topic copies --partition 0,1", n1)
	expectComplete(t, "cat", n1+"/copies-0")
	expectOmitted(t, "other-brokers", onOtherBrokers, "cat", n1)
	expectOmitted(t, "other-brokers", onOtherBrokers, "cat", n1+"/copies-0", n1+"/copies-1")
	expectOmitted(t, "not-found", "typo: no partition matches", "cat --topic copies,typo", n1, n2, n3)
	if _, errs, status := callLog(t, "cat --topic copies --partition 2", n1); status != 2 ||
		!strings.Contains(errs, "partition 2 is on other brokers") {
		t.Errorf("status %d\n%s", status, errs)
	}
}

func TestReasonsForOmittedPartitions(t *testing.T) {
	n1, _, n3 := storedCluster(t)
	const cat = "cat --topic copies"
	must.Succeed(t, os.Rename(n3+"/copies-2", n1+"/copies-2"), os.RemoveAll(n1+"/copies-1"))
	expectOmitted(t, "out-of-sync", "copies-2: this replica is not in the ISR", cat, n1)
	expectOmitted(t, "not-found", "partition 1 is missing", cat, n1)

	name := filepath.Join(n1, layout.MetaPropertiesFile)
	m := must.Value(checkpoint.ReadMetaProperties(vfs.OS(), name))
	m.DirectoryID[0]++
	must.Succeed(t, checkpoint.WriteMetaProperties(vfs.OS(), name, m, time.Now()))
	expectOmitted(t, "other-log-dirs", "partition 1 is in other log directories", cat, n1)

	must.Succeed(t, os.RemoveAll(filepath.Join(n1, layout.MetadataDir)))
	expectOmitted(t, "unknown-partition-count", "2 of at least 3 partitions; partition 1 is missing", cat, n1)
}

func TestOffsetsOfTheOtherTierAreOmitted(t *testing.T) {
	g := tiertest.CopyGolden(t)
	partitionDir, config := filepath.Join(g.Dir, "orders-0"), " --topic orders --config "+g.Config
	first := tiertest.Bases(t, vfs.OS(), partitionDir)[0]
	for _, command := range []string{"cat", "find --time 0", "verify"} {
		expectOmitted(t, "remote-only", fmt.Sprintf("to %d are only in remote storage", first-1), command, partitionDir)
	}
	expectComplete(t, fmt.Sprint("cat --from ", first), partitionDir)
	expectComplete(t, "cat"+config, g.Dir)

	store := g.Open(t)
	p := must.Value(catalog.Load(t.Context(), store, tiertest.PartitionOf(t, vfs.OS(), partitionDir)))
	must.Succeed(t, catalog.Write(t.Context(), store, catalog.Catalog{Partition: p.ID, LeaderEpoch: p.LeaderEpoch,
		Epochs: p.Epochs, Segments: p.Segments, Partitions: 4}))
	expectOmitted(t, "not-uploaded", fmt.Sprintf("from offset %d on", p.EndOffset), "cat"+config, g.Root)
	expectComplete(t, "find --partition 0 --time 0"+config, g.Root)
	expectOmitted(t, "not-uploaded", "are not in the bucket", "find --partition 0 --time 2099-01-01"+config, g.Root)
	expectOmitted(t, "not-in-bucket", "1 of 4 partitions; 1-3 are not in the bucket", "cat"+config, g.Root)
	expectComplete(t, fmt.Sprint("cat --isolation read_uncommitted --partition 0 --to ", p.EndOffset, config), g.Root)
}

func TestSkippedRecordsAreOmitted(t *testing.T) {
	expectOmitted(t, "open-transaction", "holds back selected records", "cat",
		golden.Load(t, "06-transactions").TreePath(t, golden.Dir0))
	corrupt := golden.Load(t, "10-crash-flip-length-last").TreePath(t, golden.Before)
	for _, command := range []string{"cat", "top", "stats", "txns", "export -o " + t.TempDir()} {
		expectOmitted(t, "corrupt", "corrupt batches were skipped", command, corrupt)
	}
}
