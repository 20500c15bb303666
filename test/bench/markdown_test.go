//go:build oracle

package bench

import (
	"fmt"
	"math"
	"path/filepath"
	"strings"

	"tidemark/test/oracle"
)

// curveLabels name the figures of growth curves on the page; "operation" at the end stands for the curve's unit.
var curveLabels = map[string]string{
	"cpuMicrosPerOperation": "broker CPU, µs/operation",
	"residentMiB":           "resident memory, MiB",
	"startMillis":           "until the first acknowledged produce, ms",
}

// fewSamples are below what a quantile needs: ten values beyond it in a round.
var fewSamples = map[string]float64{"p99Millis": 1000, "p999Millis": 10_000}

// markdown returns the page that users read: the headline figures, the curves, and the method. Every other figure is in
// bench.json only.
func (d *document) markdown() string {
	var out strings.Builder
	out.WriteString(head)
	d.writeTargets(&out)
	if d.Security != nil {
		out.WriteString(d.Security.markdown())
	}
	if len(d.Growth) > 0 {
		out.WriteString("## How costs grow\n\n")
	}
	for _, g := range d.Growth {
		g.write(&out)
	}
	fmt.Fprintf(&out, method, oracle.Version, d.Date, d.Command)
	d.Machine.write(&out)
	return out.String()
}

// print prints the page, or only the headline figures if the page is in a file.
func (d *document) print() {
	if *outFlag == "" {
		fmt.Println("\n" + d.markdown())
		return
	}
	var out strings.Builder
	d.writeTargets(&out)
	fmt.Printf("\n%sThe page is %s, and all figures are in %s.\n", out.String(), filepath.Join(*outFlag, pageFile),
		filepath.Join(*outFlag, figuresFile))
}

// writeTargets writes the table of headline figures.
func (d *document) writeTargets(out *strings.Builder) {
	if len(d.Targets) == 0 {
		return
	}
	out.WriteString("| | Kafka | Tidemark | ratio |\n|---|---:|---:|---:|\n")
	for _, t := range d.Targets {
		fmt.Fprintf(out, "| %s | %s%s %s | %s%s %s | **%s** (%s–%s) |\n", t.What, number(t.Kafka), t.few[0], t.unit,
			number(t.Tidemark), t.few[1], t.unit, number(t.Ratio), number(t.lowest), number(t.highest))
	}
	out.WriteString("\nThe ratio is Tidemark ÷ Kafka, with its lowest and highest round. † marks a quantile with fewer\n" +
		"than ten samples beyond it in a round.\n\n")
}

// few are marks of a quantile that is of too few samples in some round, for Kafka and Tidemark.
func (r result) few(figure string) (marks [2]string) {
	for _, each := range r.Rounds {
		for i, f := range []figures{each.Kafka, each.Tidemark} {
			if f["samples"] < fewSamples[figure] {
				marks[i] = "†"
			}
		}
	}
	return marks
}

func (g growth) write(out *strings.Builder) {
	text := strings.Replace(curveLabels[g.Figure], "operation", g.Unit, 1)
	fmt.Fprintf(out, "### %s\n\n| %s |", g.Name, text)
	for _, p := range g.Points {
		fmt.Fprintf(out, " %d |", p.Size)
	}
	out.WriteString("\n|---|" + strings.Repeat("---:|", len(g.Points)) + "\n")
	for i, name := range []string{"Kafka", "Tidemark"} {
		fmt.Fprintf(out, "| %s |", name)
		for _, p := range g.Points {
			if len(p.Rounds) == 0 {
				fmt.Fprintf(out, " %s |", p.Failure)
				continue
			}
			c := compare(p.Rounds, g.Figure)
			fmt.Fprintf(out, " %s |", number([]float64{c.kafka, c.tidemark}[i]))
		}
		out.WriteString("\n")
	}
	out.WriteString("\n")
}

// number is a value with about three digits.
func number(v float64) string {
	switch a := math.Abs(v); {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return "—"
	case a >= 100:
		return fmt.Sprintf("%.0f", v)
	case a >= 10:
		return fmt.Sprintf("%.1f", v)
	case a >= 1:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

func (m machine) write(out *strings.Builder) {
	out.WriteString("| | |\n|---|---|\n")
	for _, row := range [][2]string{
		{"processor", fmt.Sprintf("%s, %s", m.CPU, count(m.Cores, "core"))}, {"memory", fmt.Sprintf("%d MiB", m.MemoryMiB)},
		{"kernel", m.Kernel}, {"data on", m.FileSystem}, {"client and Tidemark built with", m.Go},
		{"Tidemark", m.Tidemark}, {"Java", m.Java}, {"Kafka's Java settings", "`" + m.JavaSettings + "`"},
	} {
		fmt.Fprintf(out, "| %s | %s |\n", row[0], row[1])
	}
}

const head = `# Kafka and Tidemark side by side

Both brokers get the same loads in one run on one machine. [performance.md](performance.md) explains where Tidemark's
time goes.

`

const method = `## Method

` + "`make bench-kafka`" + ` starts Kafka %s and Tidemark with the same settings: their defaults, but retention runs
every second. Tidemark logs warnings only and has no admin port; Kafka's internal topics have four partitions, and a new
group does not wait for more members. One client loads them in turn while the other broker is idle. Client and broker
share the cores, except where a row says *broker on one core*.

Kafka runs each headline load for a minute before the count begins, so that its code is compiled. The numbers are means
of the rounds. CPU time counts the broker's process on all cores, by the kernel's clock of that process. A GB is 10⁹
bytes of values (produce) or of batches (consume). Latencies are the client's. Resident memory is the largest of samples
taken every 100 ms; for a start, the sample 5 s after the first record.

` + "`test/bench/bench.json`" + ` has every round of every case, also those that this page leaves out: other batch
sizes, codecs and numbers of partitions, cold reads, waiting consumers.

Measured %s (UTC) by

    %s

`
