package logcmd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/offline/inspect"
	"tidemark/test/golden"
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

func TestGroupsWithMissingAndDamagedParts(t *testing.T) {
	dir := golden.Load(t, "13-data").CopyDir(t, golden.Data)
	expect := func(command, path string, status, lines int, text string) {
		t.Helper()
		out, errs, got := callLog(t, command, filepath.Join(dir, path))
		if got != status || strings.Count(out, "\n") != lines || !strings.Contains(out+errs, text) {
			t.Errorf("%s %s: status %d:\n%s%s", command, path, got, out, errs)
		}
	}
	remove := func(folder string) {
		if err := os.RemoveAll(filepath.Join(dir, folder)); err != nil {
			t.Fatal(err)
		}
	}
	expect("groups", "t-b-0", 0, 3, "g-admin")
	expect("groups --group typo", "", 2, 0, "no committed offset matches")
	remove("t-a-0")
	expect("groups --group g-tx", "", 0, 2, "unknown")

	name := filepath.Join(dir, "__consumer_offsets-0", "00000000000000000000.log")
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	data[70] ^= 1
	mustWrite(t, name, data)
	expect("groups --group g-tx", "", 2, 2, "may be wrong or out of date")
	remove("__consumer_offsets-0")
	expect("groups", "", 2, 0, "give all log directories")
}

func TestGroupsOfSeveralReplicas(t *testing.T) {
	c := golden.Load(t, "13-data")
	whole, lagging := c.TreePath(t, golden.Data), c.CopyDir(t, golden.Data)
	if err := os.Truncate(filepath.Join(lagging, "__consumer_offsets-0", "00000000000000000000.log"), 2000); err != nil {
		t.Fatal(err)
	}
	want, _, _ := callLog(t, "groups", whole)
	for _, dirs := range [][]string{{whole, lagging}, {lagging, whole}} {
		if got, errs, _ := callLog(t, "groups", dirs...); got != want {
			t.Errorf("got\n%s%s, want\n%s", got, errs, want)
		}
	}
	expectWhy(t, whole+" "+c.CopyDir(t, golden.Data), 0, "", "and 4 groups")
}
