//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/benchpage"
	"tidemark/test/harness/manual"
	"tidemark/test/harness/must"
)

// readmeRow copies two figures from a generated block. The label may link to a section of the page, as in
// "[text](#anchor)".
type readmeRow struct {
	label, unit string
	block, row  string
	columns     []string // Kafka's and Tidemark's, or one whose cells are "Kafka / Tidemark"
}

var brokerColumns = []string{"Kafka", "Tidemark"}

var readmeRows = []readmeRow{
	{"[Three nodes](#a-production-setup) with `acks=all`, TLS, SCRAM, ACLs, 300 partitions and two groups: " +
		"CPU per record in full batches", "µs", "production", "`full`", brokerColumns},
	{"Mean produce latency of that cluster at 30 records/s", "ms", "production", "`light`", []string{"mean latency, ms"}},
	{"Memory of the three nodes at full speed", "MiB", "production", "`full`", []string{"memory, MiB"}},
	{"Timestamp lookup in 200 partitions on a [cold disk](#cold-disk) (simulated: 20 ms per read, 64 at a time)",
		"s", "slow-disk", "`partitions`", brokerColumns},
	{"Repeated lookup in 1 GiB with [disordered timestamps](#timestamp-lookups), Kafka's worst case: CPU",
		"ms", "lookups", "replay", []string{"Kafka's CPU, ms (cold)", "Tidemark's CPU, ms (cold)"}},
	{"[Failover](#failover-time) when a machine stops responding",
		"s", "failover", "SIGSTOP of another node", brokerColumns},
	{"[Consuming older data](#expensive-client-patterns), whose checksums only Tidemark verifies: CPU per GB",
		"s", "patterns", "`older-data`", brokerColumns},
}

// tableCell returns the cell of the first Markdown table that has both the row and the column, or "".
func tableCell(text, row, column string) string {
	for table := range strings.SplitSeq(text, "\n\n") {
		index := -1
		for i, line := range strings.Split(strings.TrimSpace(table), "\n") {
			cells := strings.Split(strings.TrimSuffix(strings.TrimPrefix(line, "| "), " |"), " | ")
			if i == 0 {
				index = slices.Index(cells, column)
			} else if index >= 0 && cells[0] == row {
				return cells[index]
			}
		}
	}
	return ""
}

// line has a dash for a figure that the block lacks.
func (r readmeRow) line(block string) string {
	var cells []string
	for _, column := range r.columns {
		cells = append(cells, strings.Split(tableCell(block, r.row, column), " / ")...)
	}
	shown := []string{"—", "—"}
	for i, cell := range cells {
		if value, _, _ := strings.Cut(cell, " ("); value != "" && value != "—" {
			shown[i] = value + " " + r.unit
		}
	}
	label := strings.Replace(r.label, "](", "]("+benchpage.PageOf(r.block), 1)
	return fmt.Sprintf("| %s | %s | %s |\n", label, shown[0], shown[1])
}

// readmeTable returns the README's table for the pages of a checkout.
func readmeTable(t testing.TB, root string) string {
	read := func(block string) string {
		page, err := os.ReadFile(filepath.Join(root, benchpage.PageOf(block)))
		must.Succeed(t, err)
		_, text, _ := strings.Cut(string(page), "<!-- "+block+":begin -->")
		text, _, _ = strings.Cut(text, "<!-- "+block+":end -->")
		return text
	}
	var rows string
	var versions []string
	for _, r := range readmeRows {
		rows += r.line(read(r.block))
		versions = append(versions, benchpage.KafkaVersion(read(r.block)))
	}
	slices.Sort(versions)
	kafka := strings.Join(slices.Compact(versions), " or ")
	table := "| Lower is better | Kafka " + kafka + " | Tidemark |\n|---|--:|--:|\n" + rows
	if strings.Contains(read("production"), "Kafka"+notLevel) {
		table += "\nUnder some loads, the three Kafka nodes were still getting faster when their warm-up reached its limit.\n"
	}
	return table
}

// readmeSection checks the README's table in a checkout, or rewrites it.
func readmeSection(t testing.TB, root string, rewrite bool) {
	manual.Section(t, filepath.Join(root, "README.md"), "performance", "\n"+readmeTable(t, root)+"\n", rewrite)
}

func TestReadmeCopiesCells(t *testing.T) {
	const block = "\n\n| load | Kafka | Tidemark |\n|---|--:|--:|\n| a | 4 (3–5) | 2 |\n\n" +
		"| load | p99 |\n|---|--:|\n| a | 9 / 7 |\n| b | — |\n"
	for want, r := range map[string]readmeRow{
		"| [x](" + benchpage.Results + "#y) | 4 s | 2 s |\n": {"[x](#y)", "s", "patterns", "a", brokerColumns},
		"| pair | 9 s | 7 s |\n":                             {"pair", "s", "", "a", []string{"p99"}},
		"| omitted | — | — |\n":                              {"omitted", "s", "", "b", []string{"p99"}},
		"| missing | — | — |\n":                              {"missing", "s", "", "b", brokerColumns},
	} {
		if got := r.line(block); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
