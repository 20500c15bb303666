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
	readsPerMB      = "readCallsPerMB"
	resident        = "residentMiB"
)

// headlineRow is a figure of a workload.
type headlineRow struct{ label, figure string }

var headlineSuite = suite{"Headline", "headline", headlineFile, []workload{
	{"fsync-one", (*headline).fsyncOne, false, []headlineRow{
		{"`flush.messages=1`, 32 connections: batches/s", perSecond}}},
	{"fsync-many", (*headline).fsyncMany, false, []headlineRow{
		{"`flush.messages=1`, 99 partitions: batches/s", perSecond}}},
	{"fairness", (*headline).fairness, false, []headlineRow{
		{"Quiet client beside four busy ones: p99, ms", p99},
		{"The four busy clients: batches/s", perSecond}}},
	{"fanout", (*headline).fanOut, false, []headlineRow{
		{"100 partitions, three consumer groups: CPU per batch, µs", cpuEach},
		{"Resident memory under that load, MiB", resident}}},
	{"latency-20k", func(h *headline) experiment { return h.latency(20_000) }, false, []headlineRow{
		{"End-to-end latency at 20,000 records/s: p99, ms", p99},
		{"CPU per record at that rate, µs", cpuEach}}},
	{"latency-100k", func(h *headline) experiment { return h.latency(100_000) }, false, []headlineRow{
		{"End-to-end latency at 100,000 records/s: p99, ms", p99},
		{"CPU per record at that rate, µs", cpuEach}}},
	{"commits", (*headline).offsetCommits, false, []headlineRow{
		{"Commit of ten offsets: CPU, µs", cpuEach}}},
	{"recompress", (*headline).recompress, false, []headlineRow{
		{"Recompressing 256 KiB from lz4 to zstd: CPU, µs", cpuEach}}},
	{"gzip", (*headline).largeGzip, false, []headlineRow{
		{"Producing a gzip batch of 256 KiB: CPU, µs", cpuEach}}},
	{"compaction", (*headline).compaction, false, []headlineRow{
		{"Compacting 128 MiB of zstd batches: CPU, ms", cpuMillis}}},
	{"first-lookup", (*headline).firstLookUp, false, []headlineRow{
		{"First timestamp lookup in Kafka's files: CPU, ms", cpuMillis}}},
	{"first-fetch", (*headline).firstFetch, true, []headlineRow{
		{"First fetch after a clean restart: MB read", readMB},
		{"The same with `read_committed`: MB read", committedReadMB}}},
	{"recovery", (*headline).recovery, true, []headlineRow{
		{"Startup with 3.1 GB to recover after SIGKILL: CPU, ms", cpuMillis}}},
	{"startup", (*headline).startup, true, []headlineRow{
		{"Startup until the first acknowledged record, ms", "startMillis"}}},
}}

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
func (d *document) headlineTable(workloads []workload) string {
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

// text returns the suite's table and remarks for the page.
func (s suite) text(d *document) string {
	if len(d.Workloads) == 0 {
		return notMeasured(s.name)
	}
	var missing []string
	jit, notes := 0.0, ""
	for _, w := range s.workloads {
		var kafka []figures
		for _, r := range d.Workloads[w.name] {
			kafka = append(kafka, r.Kafka)
		}
		if len(kafka) == 0 {
			missing = append(missing, w.name)
		} else if share := medianOf(kafka, jitPercent); share > jit {
			jit, notes = share, fmt.Sprintf("Kafka's CPU includes its JIT threads, which took up to %s%% (`%s`).\n",
				number(share), w.name)
		}
	}
	return d.headlineTable(s.workloads) + "\n" + notes + incompleteNote(missing)
}
