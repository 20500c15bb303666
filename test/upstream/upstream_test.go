//go:build oracle

package upstream

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"tidemark/test/harness/repo"
)

var (
	resumeDir = flag.String("upstream-results", "",
		"keep the results in this directory, given by its absolute path, and resume the run that it holds")
	jvms         = flag.Int("upstream-jvms", min(2*runtime.NumCPU(), 8), "number of classes that run at a time")
	againstKafka = flag.Bool("upstream-kafka", false, "run the tests against Kafka, and expect no failures")
)

func TestKafka(t *testing.T) {
	dir := *resumeDir
	if dir == "" {
		dir = repo.Path("bin/upstream")
		check(t, os.RemoveAll(dir))
	} else if !filepath.IsAbs(dir) {
		t.Fatalf("-upstream-results needs an absolute path, got %s", dir)
	}
	classes, expected := readLines(t, "classes.txt"), readExpectedFailures(t)
	if *againstKafka {
		clear(expected)
	}
	queue := make(chan string, len(classes))
	for _, class := range classes {
		queue <- class
	}
	close(queue)
	var workers sync.WaitGroup
	for range *jvms {
		j := newJVM(t, dir)
		workers.Go(func() {
			defer j.stop()
			for class := range queue {
				t.Run(class, func(t *testing.T) { testClass(t, j, class, expected[class]) })
			}
		})
	}
	workers.Wait()
	summarize(t, dir, classes, expected)
}

func testClass(t *testing.T, j *jvm, class string, expected expectedFailures) {
	dir := filepath.Join(j.resultsDir, class)
	r := loadResults(t, dir)
	// Many of Kafka's tests depend on timing, so an unexpected failure gets a second attempt.
	for attempt := range 2 {
		for _, failure := range r.unexpectedFailures(expected) {
			if attempt == 0 || failure.Kind != unsupported {
				delete(r.Tests, failure.Test)
				r.Finished, r.Repeated = false, append(r.Repeated, failure)
			}
		}
		if attempt > 0 && !r.Finished {
			j.stop() // Some classes keep their cluster in a static field, and cannot start it twice.
		}
		for r.save(t, dir); !r.Finished; r.save(t, dir) {
			r.Finished = j.run(t, class, slices.Collect(maps.Keys(r.Tests)), func(result event) {
				r.Tests[result.Test] = result
				r.save(t, dir)
			})
		}
	}
	for _, failure := range r.Repeated {
		t.Logf("%s was repeated after: %s", failure.Test, failure.Detail)
	}
	// This is no error, because some tests notice a difference only with certain random ids or timing.
	for test, result := range r.Tests {
		if result.Kind == passed && expected[expected.entryFor(test)] != "" {
			t.Logf("%s is listed as an expected failure, but passed", test)
		}
	}
	for _, problem := range r.problems(expected) {
		t.Error(problem)
	}
}

const resultsFile = "results.json"

func loadResults(t *testing.T, dir string) *classResults {
	r := &classResults{Tests: map[string]event{}}
	if text, err := os.ReadFile(filepath.Join(dir, resultsFile)); !errors.Is(err, fs.ErrNotExist) {
		check(t, err)
		check(t, json.Unmarshal(text, r))
	}
	return r
}

func (r *classResults) save(t *testing.T, dir string) {
	text, err := json.MarshalIndent(r, "", "  ")
	check(t, err)
	path := filepath.Join(dir, resultsFile)
	check(t, os.MkdirAll(dir, 0o755))
	check(t, os.WriteFile(path+".new", text, 0o644))
	check(t, os.Rename(path+".new", path))
}

// summarize logs a table of the results.
func summarize(t *testing.T, dir string, classes []string, expected map[string]expectedFailures) {
	counts := map[string]int{}
	var finishedClasses, onSingleNode, total int
	for _, class := range classes {
		r := loadResults(t, filepath.Join(dir, class))
		if r.Finished {
			finishedClasses++
		}
		for test, result := range r.Tests {
			switch {
			case result.isFailure():
				counts[expected[class][expected[class].entryFor(test)]]++
			case slices.ContainsFunc(r.Repeated, func(e event) bool { return e.Test == test }):
				counts["repeated"]++
			default:
				counts[result.Kind]++
			}
			if result.Detail == "single node" {
				onSingleNode++
			}
		}
	}
	var table strings.Builder
	for _, row := range slices.Concat([]category{{passed, "Pass"}, {"repeated", "Pass when repeated"}}, categories,
		[]category{{"", "Fail unexpectedly"}}) {
		fmt.Fprintf(&table, "| %s | %d |\n", row.title, counts[row.name])
		total += counts[row.name]
	}
	t.Logf("\n| Result | Tests |\n|---|--:|\n%s| Total | %d |", &table, total)
	t.Logf("%d of %d classes finished, and %d tests passed on a single node. Stack traces and broker logs are in %s.",
		finishedClasses, len(classes), onSingleNode, dir)
	if total == 0 {
		t.Error("no test ran")
	}
}
