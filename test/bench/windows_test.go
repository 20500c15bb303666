//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// The host of a virtual machine may withhold its cores for milliseconds, which delays any broker. The hour is therefore
// cut into windows, and these are grouped by the time that the host took. A window covers several rolls, so the quiet
// ones do not lack background work.
const (
	windowLength = 4 * time.Second
	windowBeats  = int64(windowLength / beat)
)

// reading holds the counters at the border between two windows.
type reading struct {
	stolen         time.Duration // from an average core
	cpu            time.Duration // of the broker
	slow, verySlow int64         // produce requests of more than 25.6 and 102.4 ms inside the broker
}

// unusedTime returns how long an average core has been idle so far, and how long it has been ready while the host ran
// something else.
func unusedTime() (idle, stolen time.Duration, err error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0, err
	}
	var other, idleTicks, stolenTicks int64
	_, err = fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d %d",
		&other, &other, &other, &idleTicks, &other, &other, &other, &stolenTicks)
	perTick := clockTick / time.Duration(runtime.NumCPU())
	return time.Duration(idleTicks) * perTick, time.Duration(stolenTicks) * perTick, err
}

const windowHead = "| CPU time that the host took | seconds | p50, ms | p99, ms | p99.9, ms | slowest, ms " +
	"| CPU per record, µs | produce requests over 25.6 / 102.4 ms |\n|---|---:|---:|---:|---:|---:|---:|---:|\n"

// windowTable has a row for the whole run, and one for each group of windows that is not empty.
func windowTable(readings []reading, latencies []time.Duration) string {
	table := windowHead
	for _, group := range []struct {
		name        string
		from, below float64
	}{
		{"any", 0, math.Inf(1)},
		{"under 1 %", 0, .01}, {"1 to 5 %", .01, .05}, {"5 to 20 %", .05, .2}, {"more", .2, math.Inf(1)},
	} {
		var sum reading
		var chosen []time.Duration
		for i, end := range readings[1:] {
			begin := readings[i]
			share := float64(end.stolen-begin.stolen) / float64(windowLength)
			if share >= group.from && share < group.below {
				chosen = append(chosen, latencies[int64(i)*windowBeats:][:windowBeats]...)
				sum.cpu += end.cpu - begin.cpu
				sum.slow += end.slow - begin.slow
				sum.verySlow += end.verySlow - begin.verySlow
			}
		}
		if len(chosen) > 0 {
			table += windowRow(group.name, chosen, sum)
		}
	}
	return table
}

func windowRow(name string, latencies []time.Duration, sum reading) string {
	slices.Sort(latencies)
	seconds := (time.Duration(len(latencies)) * beat).Seconds()
	row := fmt.Sprintf("| %s | %.0f |", name, seconds)
	for _, q := range []float64{.5, .99, .999, 1} {
		row += " " + number(quantile(latencies, q)) + " |"
	}
	perRecord := float64(sum.cpu.Microseconds()) / seconds / topRate
	return row + fmt.Sprintf(" %s | %d / %d |\n", number(perRecord), sum.slow, sum.verySlow)
}

func TestWindowTable(t *testing.T) {
	quiet, busy := []time.Duration{time.Millisecond}, []time.Duration{30 * time.Millisecond}
	latencies := slices.Concat(slices.Repeat(quiet, int(2*windowBeats)), slices.Repeat(busy, int(windowBeats)))
	got := windowTable([]reading{
		{stolen: time.Hour, slow: 5},
		{stolen: time.Hour, cpu: 2 * time.Second, slow: 5},
		{stolen: time.Hour + 30*time.Millisecond, cpu: 4 * time.Second, slow: 5},
		{stolen: time.Hour + time.Second, cpu: 6 * time.Second, slow: 8, verySlow: 1},
	}, latencies)
	want := `| any | 12 | 1.00 | 30.0 | 30.0 | 30.0 | 5.00 | 3 / 1 |
| under 1 % | 8 | 1.00 | 1.00 | 1.00 | 1.00 | 5.00 | 0 / 0 |
| more | 4 | 30.0 | 30.0 | 30.0 | 30.0 | 5.00 | 3 / 1 |
`
	if got = strings.TrimPrefix(got, windowHead); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
