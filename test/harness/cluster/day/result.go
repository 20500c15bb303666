package day

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tidemark/test/harness/cluster"
)

// Result holds the measurements of one cluster.
type Result struct {
	partitionBytes int64
	steps          []*measurement
}

type measurement struct {
	step
	cluster.Calls
	read, written int64 // bytes, on all brokers
	starts        int64 // of brokers
	lost          int   // records with acks=1
}

// reservedBytes is the space that a Tidemark controller allocates for its log at each start.
const reservedBytes = 4 << 20

// Violations reports the steps in which a client got an error, or in which the brokers read or wrote more than the
// step has to copy. The margin for the clients' own traffic is half a partition. Times are never a violation.
func (r Result) Violations() error {
	var all []error
	for _, m := range r.steps {
		for _, err := range m.Errors {
			all = append(all, fmt.Errorf("%s: %w", m.name, err))
		}
		needed, margin := m.copies*r.partitionBytes, r.partitionBytes/2
		// The lower bound shows that the counters work.
		if max(m.read, m.written-m.starts*reservedBytes) > needed+margin || min(m.read, m.written) < needed-margin {
			all = append(all, fmt.Errorf("%s: the brokers read %s MiB and wrote %s MiB, want %s ± %s MiB", m.name,
				mebibytes(m.read), mebibytes(m.written), mebibytes(needed), mebibytes(margin)))
		}
	}
	return errors.Join(all...)
}

var columns = []struct {
	title string
	value func(*measurement) string
}{
	{"read, MiB", func(m *measurement) string { return mebibytes(m.read) }},
	{"written, MiB", func(m *measurement) string { return mebibytes(m.written) }},
	{"longest stall of a write, s", longestCall(cluster.AcksOne, cluster.AcksAll)},
	{"of a transaction, s", longestCall(cluster.TransactionsV1, cluster.TransactionsV2)},
	{"p50 with `acks=1`, ms", func(m *measurement) string {
		sorted := slices.Sorted(slices.Values(m.Durations[cluster.AcksOne]))
		return fmt.Sprintf("%.1f", sorted[len(sorted)/2].Seconds()*1000)
	}},
	{"lost with `acks=1`", func(m *measurement) string { return fmt.Sprint(m.lost) }},
	{"client errors", func(m *measurement) string { return fmt.Sprint(len(m.Errors)) }},
}

func longestCall(kinds ...cluster.ProducerKind) func(*measurement) string {
	return func(m *measurement) string {
		var longest time.Duration
		for _, kind := range kinds {
			longest = max(longest, slices.Max(m.Durations[kind]))
		}
		return fmt.Sprintf("%.1f", longest.Seconds())
	}
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%.1f", float64(bytes)/(1<<20)) }

// Table returns a Markdown table with a row for each step. Each cell lists the values of all results.
func Table(results ...Result) string {
	text := "| step"
	for _, column := range columns {
		text += " | " + column.title
	}
	text += " |\n|---|" + strings.Repeat("--:|", len(columns)) + "\n"
	for i, s := range steps {
		text += "| " + s.name
		for _, column := range columns {
			var values []string
			for _, r := range results {
				values = append(values, column.value(r.steps[i]))
			}
			text += " | " + strings.Join(values, " / ")
		}
		text += " |\n"
	}
	return text
}
