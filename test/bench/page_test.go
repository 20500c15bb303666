//go:build oracle

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const latencyHead = "| records/s | broker | p50, ms | p99, ms | p99.9, ms | CPU per record, µs | received/s |\n" +
	"|---:|---|---:|---:|---:|---:|---:|\n"

func latencyRow(rate int, broker string, rounds []figures) string {
	row := fmt.Sprintf("| %d | %s |", rate, broker)
	for _, name := range []string{"p50Millis", "p99Millis", "p999Millis", "cpuMicrosPerOperation", "operationsPerSecond"} {
		row += " " + medianAndRange(rounds, name) + " |"
	}
	return row + "\n"
}

func medianAndRange(rounds []figures, name string) string {
	var all []float64
	for _, f := range rounds {
		value, measured := f[name]
		if !measured {
			return "—"
		}
		all = append(all, value)
	}
	slices.Sort(all)
	n := len(all)
	return fmt.Sprintf("%s (%s–%s)", number((all[(n-1)/2]+all[n/2])/2), number(all[0]), number(all[n-1]))
}

// publish prints a table and, with -out, writes it into its block of the page. It does nothing for an empty table.
func (s *session) publish(block, table string) {
	if table == "" {
		return
	}
	fmt.Print("\n", table)
	if *outFlag == "" {
		return
	}
	name := filepath.Join(*outFlag, pageFile)
	old, err := os.ReadFile(name)
	s.check(err)
	page, err := replaceBlock(string(old), block, table)
	s.check(err)
	s.check(os.WriteFile(name, []byte(page), 0o644))
}

func replaceBlock(page, block, text string) (string, error) {
	begin, end := "<!-- begin "+block+" -->\n", "<!-- end "+block+" -->\n"
	before, rest, _ := strings.Cut(page, begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return "", fmt.Errorf("the page needs the lines %q and %q", begin, end)
	}
	return before + begin + "\n" + text + "\n" + end + after, nil
}

func TestPageHasABlockForEachTable(t *testing.T) {
	row := latencyRow(2000, "a", []figures{{"p99Millis": 9}, {"p99Millis": 1}, {"p99Millis": 2}})
	if want := "| 2000 | a | — | 2.00 (1.00–9.00) | — | — | — |\n"; row != want {
		t.Errorf("got %q, want %q", row, want)
	}
	old, err := os.ReadFile(filepath.Join("../..", pageFile))
	if err != nil {
		t.Fatal(err)
	}
	page := string(old)
	blocks := []string{"headline", "latency", "cluster", "growth", "security", "share", "machine"}
	for _, block := range append(blocks, blocks...) {
		if page, err = replaceBlock(page, block, row); err != nil {
			t.Fatal(err)
		}
	}
	if n := strings.Count(page, row); n != len(blocks) {
		t.Errorf("%d blocks hold %d rows", len(blocks), n)
	}
}
