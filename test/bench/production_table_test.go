//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
)

// Names of the figures of a cluster.
const (
	perBatch      = "recordsPerBatch"
	commitRate    = "transactionsPerSecond"
	meanLatency   = "meanMillis"
	idlePercent   = "idlePercent"
	stolenPercent = "stolenPercent"
	jitPercent    = "jitPercent"
)

const (
	// levelPercent is how much the CPU per record of a warm cluster may still fall.
	levelPercent = 5
	// minIdlePercent is the idle share of the machine below which a latency mostly measures the wait for a core.
	minIdlePercent = 30
)

// series holds all rounds of one cluster by load, including the warm-up.
type series map[string][]figures

// clusterResults are the results of the production benchmark.
type clusterResults struct {
	Counted  int    `json:"countedRounds"` // the last ones
	Kafka    series `json:"kafka"`
	Tidemark series `json:"tidemark"`
}

func (r *clusterResults) counted(rounds []figures) []figures {
	return rounds[max(0, len(rounds)-r.Counted):]
}

// medians returns NaN for a figure that was not measured.
func (r *clusterResults) medians(load, figure string) (kafka, tidemark float64) {
	return medianOf(r.counted(r.Kafka[load]), figure), medianOf(r.counted(r.Tidemark[load]), figure)
}

func (r *clusterResults) pair(load, figure string) string {
	kafka, tidemark := r.medians(load, figure)
	return number(kafka) + " / " + number(tidemark)
}

// stillWarming describes the loads under which a cluster's counted rounds needed less CPU than the rounds before them.
func (r *clusterResults) stillWarming(s series) (loads []string) {
	for _, l := range perfLoads {
		rounds := s[l.name]
		if len(rounds) == 0 {
			continue
		}
		if len(rounds) < 2*r.Counted {
			loads = append(loads, fmt.Sprintf("`%s` (too few rounds)", l.name))
			continue
		}
		earlier := r.counted(rounds[:len(rounds)-r.Counted])
		if fall := 100 - 100*medianOf(r.counted(rounds), cpuEach)/medianOf(earlier, cpuEach); fall > levelPercent {
			loads = append(loads, fmt.Sprintf("`%s` (it fell by %.0f%%)", l.name, fall))
		}
	}
	return loads
}

// unsaturated reports whether both clusters kept a load's rate and left enough of the machine idle.
func (r *clusterResults) unsaturated(l perfLoad) bool {
	return l.rate != unthrottled && math.Min(r.medians(l.name, idlePercent)) >= minIdlePercent &&
		math.Min(r.medians(l.name, perSecond)) >= .9*float64(l.rate)
}

func (r *clusterResults) tables() string {
	cpu := "| CPU per record, µs | Kafka | Tidemark | ratio | records/s | records per batch | Kafka's JIT, % |\n" +
		"|---|--:|--:|--:|--:|--:|--:|\n"
	latency := "| load | machine idle, % | mean latency, ms | p99, ms | memory, MiB |\n|---|--:|--:|--:|--:|\n"
	for _, l := range perfLoads {
		kafka, tidemark := r.medians(l.name, cpuEach)
		jit, _ := r.medians(l.name, jitPercent)
		cpu += fmt.Sprintf("| `%s` | %s | %s | **%s** | %s | %s | %s |\n", l.name,
			medianAndRange(r.counted(r.Kafka[l.name]), cpuEach), medianAndRange(r.counted(r.Tidemark[l.name]), cpuEach),
			number(tidemark/kafka), r.pair(l.name, perSecond), r.pair(l.name, perBatch), number(jit))
		mean, high := "—", "—"
		if r.unsaturated(l) {
			kafka, tidemark := r.medians(l.name, p99)
			mean, high = r.pair(l.name, meanLatency), fmt.Sprintf("%.0f / %.0f", kafka, tidemark)
		}
		latency += fmt.Sprintf("| `%s` | %s | %s | %s | %s |\n", l.name, r.pair(l.name, idlePercent), mean, high,
			r.pair(l.name, resident))
	}
	return cpu + "\n" + latency
}

// notLevel follows the name of a program on the page if its cluster was still warming up. The README repeats that for
// Kafka.
const notLevel = "'s CPU per record had not become level"

func (r *clusterResults) warmUpNote(program string, s series) string {
	rounds := 0
	for _, ofLoad := range s {
		rounds = max(rounds, len(ofLoad))
	}
	if rounds == 0 {
		return ""
	}
	if warming := r.stillWarming(s); len(warming) > 0 {
		return fmt.Sprintf("After %s, **%s%s** for %s.\n", count(rounds, "round"), program, notLevel,
			strings.Join(warming, ", "))
	}
	return fmt.Sprintf("After %s, %s's CPU per record was level.\n", count(rounds, "round"), program)
}

func (r *clusterResults) notes() string {
	var incomplete []string
	for _, l := range perfLoads {
		if min(len(r.Kafka[l.name]), len(r.Tidemark[l.name])) <= r.Counted {
			incomplete = append(incomplete, l.name)
		}
	}
	text := "The transactional producer committed " + r.pair("transactions", commitRate) + " times per second.\n"
	return text + r.warmUpNote("Kafka", r.Kafka) + r.warmUpNote("Tidemark", r.Tidemark) + incompleteNote(incomplete)
}

func (d *document) productionBlock() string {
	if d.Cluster == nil {
		return notMeasured("Production")
	}
	return d.Cluster.tables() + "\n" + d.Cluster.notes()
}

func TestProductionTables(t *testing.T) {
	rounds := func(idle, rate float64, cpu ...float64) (all []figures) {
		for _, c := range cpu {
			all = append(all, figures{cpuEach: c, idlePercent: idle, perSecond: rate, meanLatency: 2, p99: 7})
		}
		return all
	}
	idle := rounds(80, 2000, 900, 100)
	r := &clusterResults{Counted: 1, Tidemark: series{"light": idle, "tiny": idle, "single": idle, "steady": idle},
		Kafka: series{"light": rounds(50, 50, 900, 408, 400), "tiny": rounds(10, 2000, 500, 400),
			"single": rounds(50, 800, 400)}}
	text := r.tables() + r.notes()
	for _, want := range []string{
		"| `light` | 400 (400–400) | 100 (100–100) | **0.25** |",
		"| `light` | 50.0 / 80.0 | 2.00 / 2.00 | 7 / 7 |",
		"| `tiny` | 10.0 / 80.0 | — | — |", "| `single` | 50.0 / 80.0 | — | — |", "| `steady` | — / 80.0 | — | — |",
		"After 3 rounds, **Kafka's CPU per record had not become level**",
		"After 2 rounds, **Tidemark's CPU per record had not become level** for `tiny` (it fell by 89%)",
		"**The run did not complete** `full`, `single`, `transactions`, `steady`.",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
	want := []string{"`tiny` (it fell by 20%)", "`single` (too few rounds)"}
	if got := r.stillWarming(r.Kafka); !slices.Equal(got, want) {
		t.Errorf("still warming up: got %q, want %q", got, want)
	}
}
