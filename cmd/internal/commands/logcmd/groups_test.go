package logcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/broker"
	"tidemark/internal/offline/inspect"
	"tidemark/test/golden"
	"tidemark/test/harness/tiertest"
)

// TestGroupsAgreeWithKafka covers both protocols, a deleted offset, and a committed and an aborted transaction.
func TestGroupsAgreeWithKafka(t *testing.T) {
	c := golden.Load(t, "13-data")
	dir := c.TreePath(t, golden.Data)
	out, errs, status := callLog(t, "groups --json", dir)
	got := strings.Split(strings.TrimSpace(out), "\n")
	want := strings.Split(strings.TrimSpace(c.ExpectText(t, "groups.tsv")), "\n")[1:]
	if status != 0 || len(got) != len(want) {
		t.Fatalf("status %d, want %d positions:\n%s%s", status, len(want), out, errs)
	}
	commits := c.ExpectText(t, "dump-consumer-offsets.txt")
	for i, line := range got {
		var p inspect.GroupPosition
		if err := json.Unmarshal([]byte(line), &p); err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(want[i], fmt.Sprintf("%s\t%s\t%d\t%d\t", p.Group, p.Topic, p.Partition, p.Offset)) ||
			!strings.Contains(commits, fmt.Sprintf(`"commitTimestamp":%d`, p.CommitTimestamp)) {
			t.Errorf("got %s, but Kafka has %s", line, want[i])
		}
		if p.Group == "g-tx" {
			record := fmt.Sprintf("| offset: %d CreateTime: %d ", p.Offset, p.UnreadTimestamp)
			if !strings.Contains(c.ExpectText(t, "dump-log-t-a-0.txt"), record) {
				t.Errorf("Kafka's dump has no %q", record)
			}
		}
	}
}

func TestGroupsWithMissingAndCorruptParts(t *testing.T) {
	dir := golden.Load(t, "13-data").CopyDir(t, golden.Data)
	expect := func(command, path string, status, lines int, text string) {
		t.Helper()
		out, errs, got := callLog(t, command, filepath.Join(dir, path))
		if got != status || strings.Count(out, "\n") != lines || !strings.Contains(out+errs, text) {
			t.Errorf("%s %s: status %d:\n%s%s", command, path, got, out, errs)
		}
	}
	remove := func(partitionDir string) {
		if err := os.RemoveAll(filepath.Join(dir, partitionDir)); err != nil {
			t.Fatal(err)
		}
	}
	expect("groups", "t-b-0", 0, 3, "g-admin")
	expect("groups --group typo", "", 2, 0, "no committed offset matches")
	remove("t-a-0")
	expect("groups --group g-tx", "", 1, 2, "unknown")

	name := filepath.Join(dir, "__consumer_offsets-0", "00000000000000000000.log")
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	data[70] ^= 1
	mustWrite(t, name, data)
	expect("groups --group g-tx", "", 2, 2, "may be wrong or out of date")
	remove("__consumer_offsets-0")
	expect("groups", "", 2, 0, "specify all log directories")
}

func TestGroupInRemoteStorageHasLostNothing(t *testing.T) {
	g := tiertest.CopyGolden(t)
	props := maps.Clone(g.Properties)
	props["log.dirs"], props["listeners"], props["tidemark.admin.listener"] = g.Dir, "PLAINTEXT://127.0.0.1:0", ""
	props["offsets.topic.num.partitions"] = "1"
	s := tieredNode{T: t}
	b, err := broker.Start(t.Context(), broker.Options{Properties: props})
	s.must(err)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 30, -1)
	err = kadm.NewClient(s.dial(b.Addresses()[0])).CommitAllOffsets(t.Context(), "g", offsets)
	s.must(errors.Join(err, b.Stop(t.Context())))

	if out, errs, status := callLog(t, "groups --json", g.Dir); status != 1 || !strings.Contains(out, `"remote"`) {
		t.Errorf("without the store: status %d\n%s%s", status, out, errs)
	}
	got := objectsOf[inspect.GroupPosition](t, source{g.Dir, g.Config}, "groups")
	if len(got) != 1 || got[0].Status != "lagging" || got[0].UnreadTimestamp <= 0 {
		t.Errorf("with the store: %+v", got)
	}
}

func TestGroupsOfSeveralReplicas(t *testing.T) {
	c := golden.Load(t, "13-data")
	whole, lagging := c.CopyDir(t, golden.Data), c.CopyDir(t, golden.Data)
	if err := os.Truncate(filepath.Join(lagging, "__consumer_offsets-0", "00000000000000000000.log"), 2000); err != nil {
		t.Fatal(err)
	}
	want, _, _ := callLog(t, "groups", whole)
	for _, dirs := range [][]string{{whole, lagging}, {lagging, whole}} {
		if got, errs, _ := callLog(t, "groups", dirs...); got != want {
			t.Errorf("got\n%s%s, want\n%s", got, errs, want)
		}
	}
	if out := commands.Expect(t, "why "+whole, c.CopyDir(t, golden.Data), 0, "and 4 groups"); out != "" {
		t.Errorf("why has found causes:\n%s", out)
	}
}
