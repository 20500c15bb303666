//go:build oracle

package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/manual"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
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

// unmeasured fills the cell of a figure that the flags leave out.
const unmeasured = "–"

func (f figure) summarize(rounds []round) (median float64, cell string) {
	if len(rounds) == 0 {
		return 0, unmeasured
	}
	var all []float64
	for _, r := range rounds {
		all = append(all, f.of(r))
	}
	slices.Sort(all)
	median = all[len(all)/2]
	return median, fmt.Sprintf("%.*f (%.*f–%.*f)", f.decimals, median, f.decimals, all[0], f.decimals, all[len(all)-1])
}

func tableHead(subject string) []byte {
	return fmt.Appendf(nil, "\n| %s | figure | Kafka %s | Tidemark | ratio |\n|---|---|--:|--:|--:|\n", subject,
		oracle.Version)
}

func ratioCell(own, theirs float64) string {
	if own == 0 || theirs == 0 {
		return unmeasured
	}
	return fmt.Sprintf("%.2f", own/theirs)
}

// publish prints tables. With -speed-page it also writes them into a section of the page, and says where they are from.
func publish(b *testing.B, section, command, tables string) {
	fmt.Print(tables)
	if *speedPage == "" || tables == "" {
		return
	}
	revision := proc.Run(b, "", "git", "describe", "--always", "--abbrev=12", "--exclude=*", "--dirty= with changes")
	origin := fmt.Sprintf("Measured in a separate run at %s: `%s`. Tidemark: revision %s.",
		time.Now().UTC().Format("2006-01-02T15:04Z"), command, strings.TrimSpace(revision.Stdout))
	manual.Section(b, *speedPage, section, tables+"\n"+origin+"\n\n", true)
}

func loadsReport(kafka, ours *contender) string {
	if len(kafka.rounds)+len(ours.rounds) == 0 {
		return ""
	}
	text := tableHead("load")
	for _, p := range paces {
		name, figures := fmt.Sprintf("%d records/s of %d B", p.rate, p.recordBytes), pacedFigures
		if p.rate == 0 {
			name, figures = fmt.Sprintf("full speed, records of %d B", p.recordBytes), floodFigures
		}
		name += ", `acks=" + p.acks + "`"
		for _, f := range figures {
			theirs, theirCell := f.summarize(kafka.rounds[p])
			own, ownCell := f.summarize(ours.rounds[p])
			text = fmt.Appendf(text, "| %s | %s | %s | %s | %s |\n", name, f.name, theirCell, ownCell, ratioCell(own, theirs))
			name = ""
		}
	}
	return string(text)
}

func scaleReport(kafka, ours *contender) string {
	var rows []scaleRow
	for _, one := range slices.Concat(ours.scale, kafka.scale) {
		if !slices.Contains(rows, one.scaleRow) {
			rows = append(rows, one.scaleRow)
		}
	}
	if len(rows) == 0 {
		return ""
	}
	text := tableHead(fmt.Sprintf("with %d idle partitions", *speedPartitions))
	for i, row := range rows {
		if i > 0 && rows[i-1].subject == row.subject {
			row.subject = ""
		}
		theirs, theirCell := kafka.scaleCell(rows[i])
		own, ownCell := ours.scaleCell(rows[i])
		text = fmt.Appendf(text, "| %s | %s | %s | %s | %s |\n", row.subject, row.figure, theirCell, ownCell,
			ratioCell(own, theirs))
	}
	return string(text)
}

func (c *contender) scaleCell(row scaleRow) (value float64, cell string) {
	for _, one := range c.scale {
		if one.scaleRow == row {
			return one.value, fmt.Sprintf("%.2f", one.value)
		}
	}
	return 0, unmeasured
}
