//go:build long

package main

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/repo"
)

func TestOutcomesBeforeAndAfterANewTest(t *testing.T) {
	t.Chdir(repo.Path("."))
	report := filepath.Join(t.TempDir(), "report.json")
	want := map[string]string{
		"guard: f.closed => false":                     "not reached",
		"assign: f.synced = f.size => removed":         "sample.TestWrite (failed)",
		"condition: n > 0 && !f.closed => true":        "survived",
		"operand: n > 0 => true":                       "survived",
		"operand: !f.closed => true":                   "not reached",
		"boundary: n > 0 => inverted for equal values": "survived",
		"assign: f.size += n => removed":               "sample.TestWrite (failed)",
		"error: f.Sync() => error ignored":             "not reached",
		"sync: f.Sync() => removed":                    "sample.TestWrite (failed)",
		"assign: f.size-- => removed":                  "sample.TestDrain (CPU limit)",
		"call: close(done) => removed":                 "sample.TestDrain (blocked)",
	}
	check := func(args ...string) {
		t.Helper()
		o := parseFlags(append(args, "-report", report, "./test/mutate/testdata/sample"))
		if err := run(t.Context(), o, io.Discard); err != nil {
			t.Fatal(err)
		}
		mutants, err := readReport(report)
		if err != nil {
			t.Fatal(err)
		}
		got := make(map[string]string)
		for _, m := range mutants {
			outcome := m.KilledBy
			if !m.Reached {
				outcome = "not reached"
			} else if outcome == "" {
				outcome = "survived"
			}
			got[m.Operator+": "+m.Change] = outcome
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%v (-want +got):\n%s", args, diff)
		}
	}
	check("-skip", "TestClosed")
	for _, name := range []string{"guard: f.closed => false", "condition: n > 0 && !f.closed => true",
		"operand: !f.closed => true", "error: f.Sync() => error ignored"} {
		want[name] = "sample.TestClosed (failed)"
	}
	check("-survivors", report, "-run", "TestClosed")
}
