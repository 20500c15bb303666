package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

func TestSingleNodeDoesNotHideARemovedSegment(t *testing.T) {
	expect := func(command string, wantStatus int, want string) {
		t.Helper()
		out, errs, status := call(t, "", strings.Fields(command)...)
		if status != wantStatus || !strings.Contains(out+errs, want) {
			t.Fatalf("%s: exit status %d, want %d and %q:\n%s%s", command, status, wantStatus, want, out, errs)
		}
	}
	dir := filepath.Join(t.TempDir(), "data")
	b := brokertest.Start(t, dir, nil)
	c := brokertest.Client(t, b)
	segmentPerBatch := map[string]*string{"internal.segment.bytes": new("100")}
	must.Value(kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, segmentPerBatch, "t"))
	for i := range 4 {
		brokertest.ProduceValues(t, c, "t", i, 1)
	}
	brokertest.Stop(t, b)
	for _, name := range must.Value(filepath.Glob(filepath.Join(dir, "t-0", layout.FileName(1, ".*")))) {
		must.Succeed(t, os.Remove(name))
	}
	expect("log cat --json --fail-if-partial "+dir, 1,
		`"kind":"gap","topic":"t","partitions":[0],"startOffset":1,"endOffset":2`)
	expect("why "+dir, 1, "[missing-segment]")

	b = brokertest.Start(t, dir, nil)
	server := " --bootstrap-server " + b.Addresses()[0]
	backup := "backup create " + filepath.Join(t.TempDir(), "backup") + server
	expect(backup+" --timeout 1s", 2, "cannot read offset 1")
	expect("cluster accept-loss --topic t --partition 0 --offsets 1-1 --apply"+server, 0, "continue automatically")
	expect(backup, 0, "")
	if got := brokertest.ConsumeValues(t, b, "t", 3); len(got) != 3 {
		t.Errorf("a consumer gets %q", got)
	}
	brokertest.Stop(t, b)
	expect("log cat --fail-if-partial "+dir, 0, "")
}
