//go:build linux && (oracle || long)

package bench

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"tidemark/record"
	"tidemark/test/harness/blockdev"
)

// Names of the figures on slow disks and links.
const (
	diskReads   = "diskReads"
	diskKB      = "diskKB"
	elapsed     = "seconds"
	mbPerSecond = "megabytesPerSecond"
	p50         = "p50Millis"
	slowest     = "maxMillis"
)

// slowRow is a figure of a case.
type slowRow struct{ name, label, figure string }

// slowResults holds samples by column and case.
type slowResults map[[2]string][]figures

// table has the rows that were measured. A cell with several samples shows their median and range.
func (r slowResults) table(rows []slowRow, columns ...string) string {
	table := "| case | figure | " + strings.Join(columns, " | ") + " |\n|---|---|" + strings.Repeat("--:|", len(columns))
	for i, row := range rows {
		line, measured := "\n| | "+row.label+" |", false
		if i == 0 || rows[i-1].name != row.name {
			line = "\n| `" + row.name + "` | " + row.label + " |"
		}
		for _, column := range columns {
			samples, cell := r[[2]string{column, row.name}], r.median(column, row)
			if len(samples) > 1 {
				cell = medianAndRange(samples, row.figure)
			}
			line, measured = line+" "+cell+" |", measured || len(samples) > 0
		}
		if measured {
			table += line
		}
	}
	return table + "\n"
}

func (r slowResults) median(column string, row slowRow) string {
	return number(medianOf(r[[2]string{column, row.name}], row.figure))
}

// slowRun is a run on a slow disk or link. It measures one column after the other.
type slowRun struct {
	*headline
	results slowResults
	column  string
}

// newSlowRun restarts the process in private namespaces, so no other kind of benchmark should run before it.
func newSlowRun(b *testing.B) *slowRun {
	s := newSession(b) // may download Kafka and Go modules, which is impossible in the namespaces
	if *shrinkFlag < 1 || *roundsFlag < 1 {
		b.Fatal("-shrink and -rounds must be at least 1")
	}
	s.check(blockdev.Isolate())
	return &slowRun{headline: &headline{session: s}, results: slowResults{}}
}

func (s *slowRun) wantsAny(rows []slowRow) bool {
	return slices.ContainsFunc(rows, func(row slowRow) bool { return s.wants(row.name) })
}

func (s *slowRun) progress(step string) {
	s.check(s.ctx.Err())
	fmt.Fprintf(os.Stderr, "%s  %s: %s\n", time.Now().Format(time.TimeOnly), s.column, step)
}

// sample measures a case n times, if it is selected.
func (s *slowRun) sample(name string, n int, measure func(i int) figures) {
	if !s.wants(name) {
		return
	}
	s.progress(name)
	key := [2]string{s.column, name}
	for i := range n {
		f := measure(i)
		s.check(s.ctx.Err())
		s.results[key] = append(s.results[key], f)
	}
}

// complete reports whether the run has measured everything at full size.
func (s *slowRun) complete() bool {
	return s.succeeded() && *casesFlag == "" && *shrinkFlag == 1 && !*aloneFlag
}

// report prints a table. Only a complete run updates the page.
func (s *slowRun) report(block, table string) {
	if s.complete() {
		s.publish(block, table)
	} else {
		fmt.Print("\n", table)
	}
}

// quietProducers connects three producers, one for each of Kafka's network threads. The returned function lets each
// send a record every 10 ms during an operation, and adds their latencies to its figures.
func (s *slowRun) quietProducers(r *rig, d data) (during func(operation func() figures) figures) {
	producers := s.producers(r, traffic{d, s.orders(variants, orderBytes, record.None), 1}, 3)
	var wires []*wire
	for _, p := range producers {
		w := dial(s.b, r.addr)
		s.check(w.allow(2 * ioTimeout))
		s.check(p.saturate(s.ctx, w, &meter{}, 1))
		wires = append(wires, w)
	}
	return func(operation func() figures) figures {
		ctx, cancel := context.WithCancel(s.ctx)
		defer cancel()
		var m meter
		var all errgroup.Group
		for i, p := range producers {
			all.Go(func() error { return p.pace(ctx, wires[i], &m, 10*time.Millisecond) })
		}
		f := operation()
		cancel()
		s.check(all.Wait())
		slices.Sort(m.latencies)
		if len(m.latencies) > 0 {
			f[p50], f[p99], f[slowest] = quantile(m.latencies, .5), quantile(m.latencies, .99), quantile(m.latencies, 1)
		}
		return f
	}
}

func TestSlowTable(t *testing.T) {
	r := slowResults{{"A", "one"}: {{diskReads: 9}, {diskReads: 1}, {diskReads: 2}}, {"B", "one"}: {{diskReads: 400}}}
	rows := []slowRow{{"one", "reads", diskReads}, {"one", "s", elapsed}, {"unselected", "s", elapsed}}
	const want = "| case | figure | A | B | C |\n|---|---|--:|--:|--:|\n" +
		"| `one` | reads | 2.00 (1.00–9.00) | 400 | — |\n| | s | — | — | — |\n"
	if got := r.table(rows, "A", "B", "C"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
