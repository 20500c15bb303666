//go:build cluster

package cluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"tidemark/test/oracle"
)

// figure is a row of the report.
type figure struct {
	name     string
	decimals int
	of       func(round) float64
}

var (
	pacedFigures = []figure{
		{"p50, ms", 2, func(r round) float64 { return r.p50.Seconds() * 1000 }},
		{"p99, ms", 1, func(r round) float64 { return r.p99.Seconds() * 1000 }},
		{"CPU, % of a core", 0, func(r round) float64 { return 100 * r.cpu.Seconds() / r.elapsed.Seconds() }},
	}
	floodFigures = []figure{
		{"throughput, MiB/s", 0, func(r round) float64 { return r.sentMiB / r.elapsed.Seconds() }},
		{"CPU, s per GiB", 1, func(r round) float64 { return r.cpu.Seconds() * 1024 / r.sentMiB }},
		{"resident memory, MiB", 0, func(r round) float64 { return r.residentMiB }},
		{"anonymous memory, MiB", 0, func(r round) float64 { return r.anonymousMiB }},
	}
)

func (f figure) summarize(rounds []round) (median float64, cell string) {
	var all []float64
	for _, r := range rounds {
		all = append(all, f.of(r))
	}
	slices.Sort(all)
	median = all[len(all)/2]
	return median, fmt.Sprintf("%.*f (%.*f–%.*f)", f.decimals, median, f.decimals, all[0], f.decimals, all[len(all)-1])
}

func speedReport(kafka, ours *contender) string {
	text := fmt.Appendf(nil, "| load | figure | Kafka %s | Tidemark | ratio |\n|---|---|--:|--:|--:|\n", oracle.Version)
	for _, p := range paces {
		name, figures := fmt.Sprintf("%d records/s of %d B", p.rate, p.recordBytes), pacedFigures
		if p.rate == 0 {
			name, figures = fmt.Sprintf("full speed, records of %d B", p.recordBytes), floodFigures
		}
		for _, f := range figures {
			theirs, theirCell := f.summarize(kafka.rounds[p])
			own, ownCell := f.summarize(ours.rounds[p])
			text = fmt.Appendf(text, "| %s | %s | %s | %s | %.2f |\n", name, f.name, theirCell, ownCell, own/theirs)
			name = ""
		}
	}
	return string(text)
}

func replaceReport(b *testing.B, path, report string) {
	const begin, end = "<!-- begin cluster -->\n", "<!-- end cluster -->\n"
	page, err := os.ReadFile(path)
	must(b, err)
	before, rest, _ := strings.Cut(string(page), begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		b.Fatalf("%s lacks the lines %q and %q", path, begin, end)
	}
	must(b, os.WriteFile(path, []byte(before+begin+"\n"+report+"\n"+end+after), 0o644))
}
