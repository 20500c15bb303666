package logcmd

import (
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/manual"
	"tidemark/tidemarktest"
)

// withDeletedTopic returns a log directory whose topic orders was deleted. It had the keys ann and eve.
func withDeletedTopic(t *testing.T) string {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	b := tidemarktest.Start(t, tidemarktest.Options{Dir: dir,
		Config: map[string]string{"tidemark.deleted.topics.keep.ms": "86400000"}})
	must(b.CreateTopic(t.Context(), "orders", 1, map[string]string{"retention.ms": "-1"}))
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("orders"))
	must(err)
	must(c.ProduceSync(t.Context(), kgo.KeyStringRecord("ann", "1"), kgo.KeyStringRecord("eve", "2")).FirstErr())
	_, err = kadm.NewClient(c).DeleteTopic(t.Context(), "orders")
	c.Close()
	must(err)
	must(b.Close())
	return dir
}

func TestRescueCommands(t *testing.T) {
	paths := strings.NewReplacer("DIR", withDeletedTopic(t), "NEW", t.TempDir())
	for _, c := range []struct {
		command string
		status  int
		want    string
	}{
		{"undelete DIR", 1, `retention.ms="-1"`},
		{"undelete --topic other DIR", 1, "left: no deleted topic matches"},
		{"undelete --partition 0 DIR", 2, "works on entire topics"},
		{"undelete --keep-as x DIR", 2, "add --replace"},
		{"undelete --apply --json --topic ord* DIR", 0, `"restoredAs":"orders"`},
		{"undelete DIR", 0, "no deleted topic has files left"},
		{"cut DIR", 2, "--offset or --key"},
		{"cut --offset 5-3 DIR", 2, "specify offsets or ranges"},
		{"cut --offset 1-9 DIR/orders-0", 1, `key "eve", value of 1 byte`},
		{"cut --apply --json --key-base64 ZXZl DIR", 0, `"key":"eve"`},
		{"cut --key eve DIR", 0, "no record matches"},
		{"as-of now DIR", 2, "TIME SRC... DST"},
		{"as-of now DIR/orders-0 NEW", 2, "is not a log directory"},
		{"as-of --topic other now DIR NEW", 2, "matches --topic"},
		{"as-of now DIR NEW", 1, "would be made; run with --apply"},
		{"as-of --apply --json now DIR NEW", 0, `"endOffset":2`},
		{"as-of --apply now DIR NEW", 2, "is not empty"},
		{"adopt NEW", 2, "--cluster-id"},
		{"adopt --apply --node-id 0 NEW", 0, "cut-meta.properties.0"},
		{"adopt --node-id 0 NEW", 0, "already has these ids"},
		{"cat --json --topic orders NEW", 0, `"key":"ann"`},
	} {
		out, errs, status := callLog(t, paths.Replace(c.command))
		if status != c.status || !strings.Contains(out+errs, c.want) {
			t.Fatalf("%s: want status %d and %q, got %d:\n%s%s", c.command, c.status, c.want, status, out, errs)
		}
		if strings.Contains(c.command, "--json") && !strings.HasPrefix(c.command, "cat") {
			checkRescueFields(t, out)
		}
	}
}

func TestUndeleteReplaceCommand(t *testing.T) {
	dir := withDeletedTopic(t)
	b := tidemarktest.Start(t, tidemarktest.Options{Dir: dir,
		Config: map[string]string{"tidemark.deleted.topics.keep.ms": "86400000"}})
	if err := errors.Join(b.CreateTopic(t.Context(), "orders", 2, nil), b.Close()); err != nil {
		t.Fatal(err)
	}
	expectLog(t, "undelete --apply --topic orders "+dir, 1, "left: ", "add --replace")
	expectLog(t, "undelete --replace "+dir, 1, "is kept as orders-newer: 2 partitions", "run with --apply")
	checkRescueFields(t, expectLog(t, "undelete --apply --json --replace --keep-as second "+dir, 0, `"keptAs":"second"`))
	expectLog(t, "cat --topic orders "+dir, 0, "eve")
}

// checkRescueFields compares the fields of JSON lines with the table "Fields of recovery commands" in
// doc/reference/commands.md.
func checkRescueFields(t *testing.T, out string) {
	table := manual.Under(t, "doc/reference/commands.md", "### Fields of recovery commands")
	for line := range strings.Lines(out) {
		var object map[string]any
		if err := json.Unmarshal([]byte(line), &object); err != nil {
			t.Fatal(err)
		}
		row := regexp.MustCompile("`" + object["type"].(string) + "` \\| `(.*)`").FindStringSubmatch(table)
		fields := strings.Fields("type " + row[1])
		for _, name := range fields {
			if _, ok := object[name]; !ok || len(object) != len(fields) {
				t.Fatalf("%s does not have the documented fields %q", line, fields)
			}
		}
	}
}
