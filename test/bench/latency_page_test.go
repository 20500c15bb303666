//go:build oracle

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const latencyPage = "doc/internals/performance.md"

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

// publish prints a result and, with -out, writes it into its block of the page.
func (s *session) publish(block, command, text string) {
	s.publishIn(latencyPage, block, command, text)
}

func (s *session) publishIn(file, block, command, text string) {
	m, err := thisMachine()
	s.check(err)
	text += fmt.Sprintf("Measured %s on %s, %s, data on %s, at %s, by\n\n    %s\n", time.Now().UTC().Format(time.DateOnly),
		m.CPU, count(m.Cores, "core"), m.FileSystem, m.Tidemark, command)
	if *baselineFlag != "" {
		text = strings.ReplaceAll(text, *baselineFlag, "/path/to/"+filepath.Base(*baselineFlag))
	}
	fmt.Print("\n", text)
	if *outFlag == "" {
		return
	}
	name := filepath.Join(*outFlag, file)
	old, err := os.ReadFile(name)
	s.check(err)
	page, err := replaceBlock(string(old), block, text)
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

func TestLatencyPage(t *testing.T) {
	row := latencyRow(2000, "a", []figures{{"p99Millis": 9}, {"p99Millis": 1}, {"p99Millis": 2}})
	if want := "| 2000 | a | — | 2.00 (1.00–9.00) | — | — | — |\n"; row != want {
		t.Errorf("got %q, want %q", row, want)
	}
	old, err := os.ReadFile(filepath.Join("../..", latencyPage))
	if err != nil {
		t.Fatal(err)
	}
	page := string(old)
	for _, block := range []string{"latency", "hour", "latency"} {
		if page, err = replaceBlock(page, block, row); err != nil {
			t.Fatal(err)
		}
	}
	if n := strings.Count(page, row); n != 2 {
		t.Errorf("the two blocks hold %d rows", n)
	}
}
