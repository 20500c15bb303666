//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"slices"
)

// Names of figures.
const (
	cpuEach         = "cpuMicrosPerOperation"
	cpuPerGB        = "cpuSecondsPerGB"
	cpuMillis       = "cpuMillis"
	perSecond       = "operationsPerSecond"
	p99             = "p99Millis"
	readMB          = "readMB"
	committedReadMB = "committedReadMB"
	resident        = "residentMiB"
)

// headlineRow is a figure of a workload. The README shows the rows that are featured.
type headlineRow struct {
	label, figure string
	featured      bool
}

// workloads are in the order in which they run. Those that restart the brokers must come last.
var workloads = []workload{
	{"fsync-one", (*headline).fsyncOne, false, []headlineRow{
		{"`flush.messages=1`, 32 connections: batches/s", perSecond, true}}},
	{"fsync-many", (*headline).fsyncMany, false, []headlineRow{
		{"`flush.messages=1`, 99 partitions: batches/s", perSecond, false}}},
	{"fairness", (*headline).fairness, false, []headlineRow{
		{"Quiet client beside four busy ones: p99, ms", p99, true},
		{"The four busy clients: batches/s", perSecond, false}}},
	{"fanout", (*headline).fanOut, false, []headlineRow{
		{"100 partitions, three consumer groups: CPU per batch, µs", cpuEach, true},
		{"Resident memory under that load, MiB", resident, true}}},
	{"latency-20k", func(h *headline) experiment { return h.latency(20_000) }, false, []headlineRow{
		{"End-to-end latency at 20,000 records/s: p99, ms", p99, false},
		{"CPU per record at that rate, µs", cpuEach, false}}},
	{"latency-100k", func(h *headline) experiment { return h.latency(100_000) }, false, []headlineRow{
		{"End-to-end latency at 100,000 records/s: p99, ms", p99, true},
		{"CPU per record at that rate, µs", cpuEach, false}}},
	{"commits", (*headline).offsetCommits, false, []headlineRow{
		{"Commit of ten offsets: CPU, µs", cpuEach, false}}},
	{"recompress", (*headline).recompress, false, []headlineRow{
		{"Recompressing 256 KiB from lz4 to zstd: CPU, µs", cpuEach, false}}},
	{"gzip", (*headline).largeGzip, false, []headlineRow{
		{"Producing a gzip batch of 256 KiB: CPU, µs", cpuEach, true}}},
	{"older-data", (*headline).olderData, false, []headlineRow{
		{"Consuming older data: CPU per GB, s", cpuPerGB, true}}},
	{"compaction", (*headline).compaction, false, []headlineRow{
		{"Compacting 128 MiB of zstd batches: CPU, ms", cpuMillis, false}}},
	{"first-lookup", (*headline).firstLookUp, false, []headlineRow{
		{"First timestamp lookup in Kafka's files: CPU, ms", cpuMillis, false}}},
	{"first-fetch", (*headline).firstFetch, true, []headlineRow{
		{"First fetch after a clean restart: MB read", readMB, false},
		{"The same with `read_committed`: MB read", committedReadMB, false}}},
	{"recovery", (*headline).recovery, true, []headlineRow{
		{"Startup with 3.1 GB to recover after SIGKILL: CPU, ms", cpuMillis, true}}},
	{"startup", (*headline).startup, true, []headlineRow{
		{"Startup until the first acknowledged record, ms", "startMillis", false}}},
}

// medians returns the formatted medians of a figure, with a dash where it was not measured.
func medians(rounds []round, figure string) (kafka, tidemark, bound string) {
	var all [3][]float64
	for _, r := range rounds {
		for i, f := range []figures{r.Kafka, r.Tidemark, r.Bound} {
			if value, ok := f[figure]; ok {
				all[i] = append(all[i], value)
			}
		}
	}
	return number(median(all[0])), number(median(all[1])), number(median(all[2]))
}

// ratioCell has the median and the range of the rounds' ratios.
func ratioCell(rounds []round, figure string) string {
	var all []float64
	for _, r := range rounds {
		if r.Kafka[figure] == 0 {
			return "—"
		}
		all = append(all, r.Tidemark[figure]/r.Kafka[figure])
	}
	return fmt.Sprintf("**%s** (%s–%s)", number(median(all)), number(slices.Min(all)), number(slices.Max(all)))
}

// headlineTable has the rows of the workloads that were measured.
func (d *document) headlineTable() string {
	table := "| workload | figure | Kafka | Tidemark | ratio | bound | memory, MiB |\n|---|---|---:|---:|---:|---:|---:|\n"
	for _, w := range workloads {
		rounds := d.Workloads[w.name]
		if len(rounds) == 0 {
			continue
		}
		kafka, tidemark, _ := medians(rounds, resident)
		name, memory := "`"+w.name+"`", kafka+" / "+tidemark
		for _, row := range w.rows {
			kafka, tidemark, bound := medians(rounds, row.figure)
			table += fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %s |\n", name, row.label, kafka, tidemark,
				ratioCell(rounds, row.figure), bound, memory)
			name, memory = "", ""
		}
	}
	return table
}

// headlineBlocks returns the generated blocks of the benchmark page and the README.
func (d *document) headlineBlocks() map[string]string {
	if len(d.Workloads) == 0 {
		const missing = "Run `make bench-page ONLY=Headline` to fill in this table.\n"
		return map[string]string{"headline": missing, "performance": missing}
	}
	featured := "| | Kafka " + d.Machine.Kafka + " | Tidemark |\n|---|--:|--:|\n"
	for _, w := range workloads {
		for _, row := range w.rows {
			if row.featured {
				kafka, tidemark, _ := medians(d.Workloads[w.name], row.figure)
				featured += fmt.Sprintf("| %s | %s | %s |\n", row.label, kafka, tidemark)
			}
		}
	}
	return map[string]string{"headline": d.headlineTable() + "\n" + d.runLine(), "performance": featured}
}
