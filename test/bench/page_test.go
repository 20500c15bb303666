//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/benchpage"
	"tidemark/test/harness/must"
	"tidemark/test/harness/repo"
)

func medianAndRange(rounds []figures, name string) string {
	if len(rounds) == 0 {
		return "—"
	}
	var all []float64
	for _, f := range rounds {
		value, measured := f[name]
		if !measured {
			return "—"
		}
		all = append(all, value)
	}
	return fmt.Sprintf("%s (%s–%s)", number(median(all)), number(slices.Min(all)), number(slices.Max(all)))
}

// medianOf ignores rounds that lack the figure.
func medianOf(rounds []figures, name string) float64 {
	var values []float64
	for _, f := range rounds {
		if value, ok := f[name]; ok {
			values = append(values, value)
		}
	}
	return median(values)
}

// median returns NaN if there are no values.
func median(values []float64) float64 {
	sorted, n := slices.Sorted(slices.Values(values)), len(values)
	if n == 0 {
		return math.NaN()
	}
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// publish prints a table and, with -out, writes it into its block of the page, unless the benchmark has failed. It does
// nothing for an empty table.
func (s *session) publish(block, table string) {
	if table == "" {
		return
	}
	fmt.Print("\n", table)
	if s.succeeded() {
		s.updatePage(s.doc.Run, block, table)
	}
}

// succeeded reports whether the benchmark has neither failed nor been interrupted so far.
func (s *session) succeeded() bool { return !s.b.Failed() && s.ctx.Err() == nil }

// updatePage writes a block, and the README's copies of its figures. It does nothing without -out.
func (s *session) updatePage(run benchpage.Run, block, text string) {
	if *outFlag != "" {
		run.Publish(s.b, *outFlag, block, text)
		readmeSection(s.b, *outFlag, true)
	}
}

func notMeasured(benchmark string) string {
	return "Run `make bench-page ONLY=" + benchmark + "` to fill in this table.\n"
}

func incompleteNote(cases []string) string {
	if len(cases) == 0 {
		return ""
	}
	return "**The run did not complete** `" + strings.Join(cases, "`, `") + "`.\n"
}

func TestMedianAndRange(t *testing.T) {
	rounds := []figures{{"p99Millis": 9}, {"p99Millis": 1}, {"p99Millis": 2}}
	row := fmt.Sprintf("| a | %s | %s |\n", medianAndRange(rounds, "p50Millis"), medianAndRange(rounds, "p99Millis"))
	if want := "| a | — | 2.00 (1.00–9.00) |\n"; row != want {
		t.Errorf("got %q, want %q", row, want)
	}
}

// blocks are those that "make bench-page" writes.
var blocks = []string{
	"headline", "defaults", "patterns", "growth", "lookups", "security", "share", "slow-disk", "slow-link", "production",
	"failover", "overload", "idle", "remote-requests", "remote-reset", "remote-catalog", "remote-link", "remote-memory",
	"replay", "search", "scans", "backup", "restore",
}

// Publishing every block must leave no older figure or Kafka version on the pages or in the README's table.
func TestPublishReplacesEveryTable(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{benchpage.Results, benchpage.OtherResults, benchpage.Method} {
		must.Succeed(t, os.MkdirAll(filepath.Join(root, filepath.Dir(name)), 0o755))
		must.Succeed(t, copyFile(repo.Path(name), filepath.Join(root, name)))
	}
	read := func(name string) string { return string(must.Value(os.ReadFile(filepath.Join(root, name)))) }
	const table = "| new |\n|--:|\n"
	run := benchpage.Run{Machine: benchpage.Machine{CPU: "Z80", Cores: 1, Kafka: "9.9.9"}}

	run.Publish(t, root, "failover", table)
	if got := readmeTable(t, root); !strings.Contains(got, " or 9.9.9 |") {
		t.Errorf("the README's table does not name both versions of Kafka:\n%s", got)
	}
	for _, block := range blocks {
		run.Publish(t, root, block, table)
	}
	if got := readmeTable(t, root); !strings.Contains(got, "| Kafka 9.9.9 |") {
		t.Errorf("the README's table does not name only the new version of Kafka:\n%s", got)
	}
	if !strings.Contains(read(benchpage.Method), "| processor | Z80, 1 core |") {
		t.Error("the method page does not show the new machine")
	}
	page := read(benchpage.Results) + read(benchpage.OtherResults)
	if n := strings.Count(page, ":begin -->"); n != len(blocks) || strings.Count(page, run.Block(table)) != n {
		t.Errorf("the pages have %d blocks, want %d new ones", n, len(blocks))
	}
	_, sections, _ := strings.Cut(strings.ReplaceAll(page, run.Block(table), ""), "\n## ")
	if left := regexp.MustCompile(`(?m)^\|.*|Kafka\s\d\.\d`).FindString(sections); left != "" {
		t.Errorf("no benchmark writes %q", left)
	}
}
