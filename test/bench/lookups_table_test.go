//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/human"
)

// The tables of lookups.
const (
	laterWarm = iota
	laterCold
	firstWarm
	firstCold
)

var lookUpTitles = [...]string{
	laterWarm: "later lookups, warm cache", laterCold: "later lookups, cold cache",
	firstWarm: "first use, warm cache", firstCold: "first use, cold cache",
}

// lookUpCells has, for each table, what Kafka and Tidemark spent on one log.
type lookUpCells [len(lookUpTitles)][2]spent

type lookUpRow struct {
	name  string
	cells []lookUpCells // by size
}

type lookUpTable struct {
	sizes []int64
	rows  []lookUpRow
}

func (t lookUpTable) String() string {
	var tables, sizes []string
	for _, size := range t.sizes {
		sizes = append(sizes, human.FormatBytes(size))
	}
	for which, title := range lookUpTitles {
		table := fmt.Sprintf("| %s: %s | Kafka reads | Tidemark reads | Kafka's CPU, ms | Tidemark's CPU, ms | ratio |\n"+
			"|---|---:|---:|---:|---:|---:|\n", title, strings.Join(sizes, " → "))
		for _, row := range t.rows {
			table += row.line(which)
		}
		tables = append(tables, table)
	}
	return strings.Join(tables, "\n")
}

// brief returns the tables for the manual, which show only the largest log.
func (t lookUpTable) brief() string {
	size := slices.Max(t.sizes)
	largest := slices.Index(t.sizes, size)
	table := func(title string, warm, cold int) string {
		text := fmt.Sprintf("| %s in %s | Kafka's disk reads | Tidemark's disk reads | Kafka's CPU, ms (cold) | "+
			"Tidemark's CPU, ms (cold) |\n|---|---:|---:|---:|---:|\n", title, human.FormatBytes(size))
		for _, row := range t.rows {
			w, c := row.cells[largest][warm], row.cells[largest][cold]
			text += fmt.Sprintf("| %s | %s | %s | %s (%s) | %s (%s) |\n", row.name, c[0].bytesEach(), c[1].bytesEach(),
				number(w[0].millisEach()), number(c[0].millisEach()), number(w[1].millisEach()), number(c[1].millisEach()))
		}
		return text
	}
	return table("later lookups", laterWarm, laterCold) + "\n" + table("first lookup", firstWarm, firstCold)
}

func (r lookUpRow) line(which int) string {
	column := func(text func(both [2]spent) string) string {
		var bySize []string
		for _, cells := range r.cells {
			bySize = append(bySize, text(cells[which]))
		}
		return strings.Join(bySize, " → ")
	}
	reads := func(who int) string {
		return column(func(both [2]spent) string { return both[who].bytesEach() })
	}
	cpu := func(who int) string {
		return column(func(both [2]spent) string { return number(both[who].millisEach()) })
	}
	ratio := column(func(both [2]spent) string { return number(both[1].millisEach() / both[0].millisEach()) })
	return fmt.Sprintf("| %s | %s | %s | %s | %s | **%s** |\n", r.name, reads(0), reads(1), cpu(0), cpu(1), ratio)
}

func (s spent) millisEach() float64 { return s.cpu.Seconds() * 1000 / float64(s.asked) }

func (s spent) bytesEach() string { return human.FormatBytes(s.bytes / int64(s.asked)) }

func TestBriefLookUpTable(t *testing.T) {
	var cells lookUpCells
	for i := range cells {
		cpu := time.Duration(i+1) * time.Millisecond
		cells[i] = [2]spent{{1, 100 * cpu, int64(i+1) << 20}, {1, cpu, int64(i+1) << 10}}
	}
	got := lookUpTable{[]int64{1, 2}, []lookUpRow{{"replay", []lookUpCells{{}, cells}}}}.brief()
	const later, first = "| replay | 2.0 MiB | 2.0 KiB | 100 (200) | 1.00 (2.00) |\n", "| 300 (400) | 3.00 (4.00) |\n"
	if !strings.Contains(got, later) || !strings.HasSuffix(got, first) {
		t.Errorf("want %q and then %q in\n%s", later, first, got)
	}
}

func TestLookUpRow(t *testing.T) {
	row := lookUpRow{"replay", []lookUpCells{
		{laterCold: {{2, 200 * time.Millisecond, 4 << 20}, {1000, 50 * time.Millisecond, 1000 << 10}}},
		{laterCold: {{1, time.Second, 20 << 20}, {100, 6 * time.Millisecond, 200 << 10}}},
	}}
	const want = "| replay | 2.0 MiB → 20.0 MiB | 1.0 KiB → 2.0 KiB | 100 → 1000 | 0.05 → 0.06 | **0.0005 → 0.00006** |\n"
	if got := row.line(laterCold); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
