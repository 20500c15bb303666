//go:build linux && oracle

package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// wideSettings give both brokers the default number of coordinator shards, and keep members and transactions alive
// without heartbeats.
var wideSettings = map[string]string{
	"offsets.topic.num.partitions": "50", "transaction.state.log.num.partitions": "50",
	"group.initial.rebalance.delay.ms": "0", "transaction.max.timeout.ms": fmt.Sprint(wideTimeoutMs),
	"group.max.session.timeout.ms":          fmt.Sprint(wideTimeoutMs),
	"group.consumer.session.timeout.ms":     fmt.Sprint(wideTimeoutMs),
	"group.consumer.max.session.timeout.ms": fmt.Sprint(wideTimeoutMs),
}

// BenchmarkWideRequests measures the broker's CPU time for requests about a whole cluster, at two sizes. The small
// cluster has 500 partitions, 30 groups and 30 open transactions, and then grows to ten times that; see [wideCluster].
//
// One connection repeats a request and checks every response, while the other broker is idle. At each size, Kafka first
// runs every case for a twelfth of -warm, and the time of its JIT compiler is not counted. The brokers alternate in
// going first. A figure is the median of the rounds, and a ratio is the median of the rounds' ratios. A linear cost can
// grow somewhat more than tenfold, because the large cluster does not fit into the processor's caches.
//
//	make bench-kafka ONLY=WideRequests BENCHFLAGS="-alone -cases 'time|fetch' -profile /tmp"
func BenchmarkWideRequests(b *testing.B) {
	h := &headline{session: &session{b: b, ctx: interrupt(), began: time.Now()}}
	cases := slices.DeleteFunc(slices.Clone(wideCases), func(c wideCase) bool { return !h.wants(c.name) })
	if len(cases) == 0 {
		b.Logf("-cases %q matches no request", *casesFlag)
		return
	}
	if *shrinkFlag < 1 || *roundsFlag < 1 {
		b.Fatal("-shrink and -rounds must be at least 1")
	}
	var err error
	h.dir, err = workDir(false)
	h.check(err)
	b.Cleanup(func() { h.check(os.RemoveAll(h.dir)) })
	h.replaceBrokers(tidemarkAt, wideSettings)
	clusters := map[*rig]*wideCluster{}
	for _, r := range h.rigs {
		clusters[r] = &wideCluster{session: h.session, addr: r.addr, firstTime: h.began.Add(-time.Hour).UnixMilli()}
	}
	units := max(1, 10 / *shrinkFlag)
	small := h.measureWide(cases, clusters, units)
	large := h.measureWide(cases, clusters, 10*units)
	fmt.Print("\n", withOpponent(wideTable(cases, small, large)))
	h.end()
}

// measureWide grows the clusters to a size, and returns the rounds of each case.
func (h *headline) measureWide(cases []wideCase, clusters map[*rig]*wideCluster, units int) (rounds [][]round) {
	for _, r := range h.rigs {
		clusters[r].growTo(units)
	}
	run := func(c wideCase, r *rig, length time.Duration) figures {
		request := c.prepare(clusters[r])
		defer h.profile(r)()
		f, err := repeatFor(h.ctx, r, request, length)
		if err != nil {
			h.b.Fatalf("%s, %s: %v", c.name, r.name, err)
		}
		return f
	}
	for _, c := range cases {
		if againstKafka() && *warmFlag > 0 {
			run(c, h.rigs[0], *warmFlag/12)
		}
	}
	for _, c := range cases {
		e := experiment{
			measure: func(r *rig) figures { return run(c, r, *timeFlag) },
			warmUp:  func(r *rig, length time.Duration) { run(c, r, length) },
		}
		h.warmUpBoth(e, *ownFlag)
		var all []round
		for i := range *roundsFlag {
			all = append(all, h.runRound(workload{name: c.name}, e, i))
		}
		rounds = append(rounds, all)
	}
	return rounds
}

// repeatFor counts only whole requests, because a round may have few of them. It sends at least one.
func repeatFor(ctx context.Context, r *rig, request exchange, length time.Duration) (figures, error) {
	w, err := connect(r.addr)
	if err != nil {
		return nil, err
	}
	defer w.conn.Close()
	pid, requests := r.process.PID(), 0.0
	jitBefore := jitTimes(pid)
	before, err := readCounters(pid)
	for ; err == nil && (requests == 0 || time.Since(before.at) < length); requests++ {
		err = cmp.Or(ctx.Err(), request(w))
	}
	after, errAfter := readCounters(pid)
	cpu, jit := after.cpu-before.cpu, jitTimes(pid).since(jitBefore)
	return figures{cpuEach: (cpu - jit).Seconds() * 1e6 / requests, jitPercent: 100 * jit.Seconds() / cpu.Seconds(),
		"requests": requests}, errors.Join(err, errAfter)
}

func wideTable(cases []wideCase, small, large [][]round) string {
	var out strings.Builder
	out.WriteString("| request | small: Kafka, µs | Tidemark, µs | ratio | large: Kafka, µs | Tidemark, µs | ratio " +
		"| growth: Kafka | Tidemark |\n|---|" + strings.Repeat("---:|", 8) + "\n")
	for i, c := range cases {
		fmt.Fprintf(&out, "| `%s` |", c.name)
		var cpu [2][2]float64 // by size and broker
		for size, rounds := range [][]round{small[i], large[i]} {
			var kafka, tidemark []figures
			for _, r := range rounds {
				kafka, tidemark = append(kafka, r.Kafka), append(tidemark, r.Tidemark)
			}
			cpu[size] = [2]float64{medianOf(kafka, cpuEach), medianOf(tidemark, cpuEach)}
			fmt.Fprintf(&out, " %s | %s | %s |", number(cpu[size][0]), number(cpu[size][1]), ratioCell(rounds, cpuEach))
		}
		fmt.Fprintf(&out, " %s | %s |\n", number(cpu[1][0]/cpu[0][0]), number(cpu[1][1]/cpu[0][1]))
	}
	return out.String()
}
