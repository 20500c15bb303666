//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/manual"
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

// publish prints a table and, with -out, writes it into its block of the page. It does nothing for an empty table. A
// table that is measured without the others says so.
func (s *session) publish(block, table string) {
	if table == "" {
		return
	}
	fmt.Print("\n", table)
	if *outFlag != "" && only() != "" {
		table += "\n" + s.doc.runLine()
	}
	s.updatePage(block, table)
}

// updatePage writes a block, and the README's copies of its figures. It does nothing without -out.
func (s *session) updatePage(block, text string) {
	if *outFlag != "" {
		replaceBlock(s.b, filepath.Join(*outFlag, pageOf[block]), block, text)
		replaceBlock(s.b, filepath.Join(*outFlag, pageOf["performance"]), "performance", readmeTable(s.b, *outFlag))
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

func replaceBlock(t testing.TB, page, block, text string) {
	t.Helper()
	manual.Section(t, page, block, "\n"+text+"\n", true)
}

func TestPageHasABlockForEachTable(t *testing.T) {
	rounds := []figures{{"p99Millis": 9}, {"p99Millis": 1}, {"p99Millis": 2}}
	row := fmt.Sprintf("| a | %s | %s |\n", medianAndRange(rounds, "p50Millis"), medianAndRange(rounds, "p99Millis"))
	if want := "| a | — | 2.00 (1.00–9.00) |\n"; row != want {
		t.Errorf("got %q, want %q", row, want)
	}
	for block, file := range pageOf {
		name := filepath.Join(t.TempDir(), "page.md")
		if err := copyFile(filepath.Join("../..", file), name); err != nil {
			t.Fatal(err)
		}
		replaceBlock(t, name, block, row)
		replaceBlock(t, name, block, row)
		page, err := os.ReadFile(name)
		if n := strings.Count(string(page), row); err != nil || n != 1 {
			t.Errorf("block %s of %s holds %d rows: %v", block, file, n, err)
		}
	}
}
