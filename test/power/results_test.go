//go:build linux && oracle

package power

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
)

var results table

type table struct {
	mu    sync.Mutex
	lines []string
}

// row counts the results of a scenario's runs. A run is one power cut or one failed write.
type row struct {
	runs, failed       int
	acknowledged, lost int            // records, offset commits and transactions
	truncated          int            // runs in which recovery left a cut-* file
	failures           map[string]int // runs, by kind of failure
}

// newRow returns a row that is added to the table when the test ends.
func (tb *table) newRow(t *testing.T) *row {
	r := &row{failures: map[string]int{}}
	t.Cleanup(func() {
		var failures []string
		for _, kind := range slices.Sorted(maps.Keys(r.failures)) {
			failures = append(failures, fmt.Sprintf("%s (%d)", kind, r.failures[kind]))
		}
		verdict := "passed"
		if t.Failed() {
			verdict = strings.TrimSpace("FAILED " + strings.Join(failures, ", "))
		}
		tb.mu.Lock()
		defer tb.mu.Unlock()
		tb.lines = append(tb.lines, fmt.Sprintf("| %s | %d | %d | %d | %d | %d | %s |",
			strings.TrimPrefix(t.Name(), "Test"), r.runs, r.failed, r.truncated, r.acknowledged, r.lost, verdict))
	})
	return r
}

func (tb *table) print() {
	slices.Sort(tb.lines)
	fmt.Println("\n| scenario | runs | failed runs | runs with a truncation | acknowledged writes | lost | result |")
	fmt.Println("|---|--:|--:|--:|--:|--:|---|")
	fmt.Println(strings.Join(tb.lines, "\n"))
}

// run is a test whose results are counted in a row.
type run struct {
	*testing.T
	row      *row
	failures map[string]bool
}

func (r *row) newRun(t *testing.T) *run {
	r.runs++
	t.Cleanup(func() {
		if t.Failed() {
			r.failed++
		}
	})
	return &run{T: t, row: r, failures: map[string]bool{}}
}

// failf fails the test, and logs the first failure of each kind.
func (r *run) failf(kind, format string, args ...any) {
	r.Helper()
	if !r.failures[kind] {
		r.failures[kind] = true
		r.row.failures[kind]++
		r.Errorf("%s: %s", kind, fmt.Sprintf(format, args...))
	}
}
