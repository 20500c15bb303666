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
	const sample = "./test/mutate/testdata/sample"
	expectOutcomes(t, want, report, "-skip", "TestClosed", sample)
	for _, name := range []string{"guard: f.closed => false", "condition: n > 0 && !f.closed => true",
		"operand: !f.closed => true", "error: f.Sync() => error ignored"} {
		want[name] = "sample.TestClosed (failed)"
	}
	expectOutcomes(t, want, report, "-survivors", report, "-run", "TestClosed", sample)
}

func TestHigherPackageRunsAgainstSeveralPackages(t *testing.T) {
	t.Chdir(repo.Path("."))
	const lower, upper = "./test/mutate/testdata/lower", "./test/mutate/testdata/upper"
	want := map[string]string{
		"guard: n < 0 => false": "upper.TestNegative (failed)",
		"guard: n > 9 => false": "not reached",
	}
	expectOutcomes(t, want, filepath.Join(t.TempDir(), "report.json"), "-operators", "guard", "-also", upper, lower, upper)
}

func expectOutcomes(t *testing.T, want map[string]string, report string, args ...string) {
	t.Helper()
	o := parseFlags(append([]string{"-report", report}, args...))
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
