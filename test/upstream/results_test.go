package upstream

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// The kinds of events that Runner.java reports. The last four are results.
const (
	started     = "started"
	finished    = "finished"
	passed      = "passed"
	failed      = "failed"
	unsupported = "unsupported" // The test called something that the adapter lacks.
	disabled    = "disabled"
)

// wholeClass is the test name for the setup and teardown of a class.
const wholeClass = "class"

type event struct{ Kind, Test, Detail string }

func (e event) isFailure() bool { return e.Kind == failed || e.Kind == unsupported }

// classResults is the state of one class, which is saved after each test.
type classResults struct {
	Finished bool
	Tests    map[string]event
	Repeated []event // the failures after which a test ran again
}

func (r *classResults) unexpectedFailures(expected expectedFailures) (failures []event) {
	for _, test := range slices.Sorted(maps.Keys(r.Tests)) {
		if r.Tests[test].isFailure() && expected[expected.entryFor(test)] == "" {
			failures = append(failures, r.Tests[test])
		}
	}
	return failures
}

// problems returns the reasons for which a class fails the run.
func (r *classResults) problems(expected expectedFailures) (problems []string) {
	for _, failure := range r.unexpectedFailures(expected) {
		problems = append(problems, fmt.Sprintf("%s failed: %s", failure.Test, failure.Detail))
	}
	ran := map[string]bool{}
	for test, result := range r.Tests {
		if test != wholeClass && result.Kind != disabled {
			ran[expected.entryFor(test)] = true
		}
	}
	if len(ran) == 0 {
		return append(problems, "the class ran no test")
	}
	for _, entry := range slices.Sorted(maps.Keys(expected)) {
		if !ran[entry] {
			problems = append(problems, entry+" is listed as an expected failure, but did not run")
		}
	}
	return problems
}

func TestProblems(t *testing.T) {
	for _, c := range []struct {
		results      []event
		listed, want string
	}{
		{[]event{{passed, "a", ""}, {disabled, "b", ""}}, "", ""},
		{[]event{{failed, "a.1", "x"}, {unsupported, "a.2", "y"}}, "a", ""},
		{[]event{{failed, "a.1", "x"}, {failed, "a.2", "y"}}, "a.1", "a.2 failed: y"},
		{[]event{{unsupported, "a", "x"}}, "", "a failed: x"},
		{[]event{{passed, "a", ""}}, "b", "b is listed as an expected failure, but did not run"},
		{[]event{{disabled, "a", ""}}, "", "the class ran no test"},
		{[]event{{failed, wholeClass, "x"}}, wholeClass, "the class ran no test"},
		{nil, "", "the class ran no test"},
	} {
		r, expected := classResults{Tests: map[string]event{}}, expectedFailures{}
		for _, result := range c.results {
			r.Tests[result.Test] = result
		}
		if c.listed != "" {
			expected[c.listed] = "difference"
		}
		if got := strings.Join(r.problems(expected), "; "); got != c.want {
			t.Errorf("%v with %q listed: got %q, want %q", c.results, c.listed, got, c.want)
		}
	}
}
