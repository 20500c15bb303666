//go:build linux && (oracle || long)

package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

var (
	aloneFlag  = flag.Bool("alone", false, "measure only Tidemark in Headline, Patterns, Production and Slow")
	shrinkFlag = flag.Int("shrink", 1, "`divisor` of the sizes in Headline, Patterns and SlowDisk, for a quick check")
)

// suite is a table of workloads on a single broker.
type suite struct {
	name, block, file string
	// workloads are in the order in which they run. Those that restart the brokers must come last.
	workloads []workload
}

// workload is a case of a suite.
type workload struct {
	name  string
	setUp func(*headline) experiment
	// restarts says that the workload restarts the brokers. It gets new ones with default settings, and no warm-up.
	restarts bool
	rows     []headlineRow
}

// experiment is a workload whose data is in place. Only measure is required.
type experiment struct {
	measure func(*rig) figures
	warmUp  func(*rig, time.Duration)
	bound   func() figures
}

// headline is a run of a suite.
type headline struct {
	*session
	dir       string // for files outside the brokers' directories
	rigs      []*rig // in the order of session.both, so Tidemark is the last
	topics    int    // created so far
	measuring string // the name of the workload, except during its setup and warm-up
	cleanups  []func()
}

// steadySettings make retention, deletion and compaction start soon enough for short rounds.
var steadySettings = with(quickRetention, "log.segment.delete.delay.ms", "100", "log.cleaner.backoff.ms", "500",
	"offsets.topic.num.partitions", "4")

// BenchmarkHeadline measures common workloads.
//
//	make bench-page ONLY=Headline
//	make bench-kafka ONLY=Headline BENCHFLAGS="-alone -cases commits -profile /tmp"
func BenchmarkHeadline(b *testing.B) { headlineSuite.run(b) }

// run updates the pages after each workload, unless the flags reduce the run.
func (s suite) run(b *testing.B) {
	h := &headline{session: &session{b: b, ctx: interrupt(), began: time.Now()}}
	chosen := slices.DeleteFunc(slices.Clone(s.workloads), func(w workload) bool { return !h.wants(w.name) })
	if len(chosen) == 0 {
		b.Logf("-cases %q matches no workload", *casesFlag)
		return
	}
	if *shrinkFlag < 1 || *roundsFlag < 1 {
		b.Fatal("-shrink and -rounds must be at least 1")
	}
	var err error
	h.dir, err = workDir(true)
	h.check(err)
	b.Cleanup(func() { h.check(os.RemoveAll(h.dir)) })
	// The client's garbage collections count as the broker's latency.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	var d document
	complete := len(chosen) == len(s.workloads) && againstKafka() && *shrinkFlag == 1 && *profileFlag == ""
	if complete {
		run, err := openDocument()
		h.check(err)
		d = run.header(h.dir)
	}
	d.Workloads = map[string][]round{}
	h.runAll(chosen, func(w workload, rounds []round) {
		d.Workloads[w.name] = rounds
		if complete {
			h.check(d.write(s.file))
			h.updatePage(d.Run, s.block, s.text(&d))
		}
	})
	fmt.Print("\n", withOpponent(d.headlineTable(chosen)))
	h.end()
}

// runAll warms Kafka up with every workload before it measures any, because a new workload makes the JVM recompile code
// that they share.
func (h *headline) runAll(chosen []workload, store func(workload, []round)) {
	warm := *warmFlag / 6
	perWorkload := warm + 3*time.Duration(*roundsFlag)*(*timeFlag)
	h.steps, h.planned = len(chosen), time.Duration(len(chosen))*(warm+perWorkload)
	if !chosen[0].restarts {
		h.replaceBrokers(tidemarkAt, steadySettings)
	}
	for _, w := range chosen {
		if !w.restarts && againstKafka() && warm > 0 {
			h.say("%s: warm Kafka up", w.name)
			h.isolate(w.name+"-warm-up", func() {
				defer h.cleanUp()
				w.setUp(h).warmUp(h.rigs[0], warm)
			})
		}
		h.done += warm
	}
	for _, w := range chosen {
		h.step++
		h.say("%s", w.name)
		h.isolate(w.name, func() {
			defer h.cleanUp()
			if w.restarts {
				h.replaceBrokers(tidemarkAt, nil)
			}
			e := w.setUp(h)
			if !w.restarts {
				h.warmUpBoth(e, warm)
			}
			var rounds []round
			for i := range *roundsFlag {
				rounds = append(rounds, h.runRound(w, e, i))
			}
			store(w, rounds)
		})
		h.done += perWorkload
	}
}

func (h *headline) warmUpBoth(e experiment, forKafka time.Duration) {
	if forKafka == 0 {
		return
	}
	for _, r := range h.rigs {
		if r.name == kafkaColumn {
			e.warmUp(r, forKafka)
		} else {
			e.warmUp(r, *ownFlag)
		}
	}
}

// runRound measures each broker and the bound once. The brokers alternate in going first.
func (h *headline) runRound(w workload, e experiment, n int) (out round) {
	h.measuring = w.name
	defer func() { h.measuring = "" }()
	for i := range h.rigs {
		r := h.rigs[(i+n)%len(h.rigs)]
		h.check(syncAll(h.dir)) // one broker must not wait for the other's dirty pages
		f := e.measure(r)
		fmt.Printf("%s, %s, round %d: %v\n", r.name, w.name, n+1, f)
		for _, row := range w.rows {
			if _, ok := f[row.figure]; !ok {
				h.b.Fatalf("%s: %s completed no request in a round; raise -time", w.name, r.name)
			}
		}
		if r == h.tidemark() {
			out.Tidemark = f
		} else {
			out.Kafka = f
		}
	}
	if e.bound != nil {
		out.Bound = e.bound()
	}
	return out
}

func (h *headline) tidemark() *rig { return h.rigs[len(h.rigs)-1] }

// replaceBrokers starts brokers that have only startTopic, in place of those that are running.
func (h *headline) replaceBrokers(at func(name, binary string, settings map[string]string) contender,
	settings map[string]string) {
	for _, r := range h.rigs {
		r.process.Kill(h.b)
		h.check(os.RemoveAll(r.dir))
	}
	current := at("Tidemark", proc.Tidemark(h.b), settings)
	switch {
	case *aloneFlag:
		h.both = []contender{current}
	case *baselineFlag != "":
		h.both = []contender{at(baselineName, *baselineFlag, settings), current}
	default:
		h.both = []contender{kafkaWith(oracle.Get(h.b, oracle.Version), settings), current}
	}
	h.rigs = h.startIn(h.dir, h.both)
	for _, r := range h.rigs {
		createT(h.b, r.addr, kept)
	}
}

func (h *headline) cleanUp() {
	cleanups := h.cleanups
	h.cleanups = nil
	for _, undo := range cleanups {
		defer undo() // the others must run even if one fails
	}
}

func (h *headline) topicName() string {
	h.topics++
	return fmt.Sprint("orders", h.topics)
}

// newTopic creates a topic in every broker until the workload ends. The configs override those of scratch.
func (h *headline) newTopic(partitions int32, configs ...string) data {
	d := scratch(h.topicName(), partitions)
	d.configs = with(d.configs, configs...)
	for _, r := range h.rigs {
		h.check(r.prepare(h.ctx, d))
		h.cleanups = append(h.cleanups, func() { h.check(deleteTopic(h.ctx, r.addr, d.topic)) })
	}
	return d
}

// steady returns the experiment of a load that can run for any length of time.
func (h *headline) steady(run func(context.Context, *rig, *meter) error, bound func() figures) experiment {
	l := load{name: "workload", run: run}
	return experiment{
		measure: func(r *rig) figures {
			defer h.profile(r)()
			return h.turn(r, l, *timeFlag)
		},
		warmUp: func(r *rig, length time.Duration) { h.turn(r, l, length) },
		bound:  bound,
	}
}

// once returns the resources that a broker uses during an operation, and its memory afterwards.
func (h *headline) once(r *rig, operation func()) figures {
	defer h.profile(r)()
	before, err := readCounters(r.process.PID())
	h.check(err)
	operation()
	time.Sleep(time.Millisecond) // the clock of another process lags for threads that are still running
	after, err := readCounters(r.process.PID())
	f := figures{cpuMillis: (after.cpu - before.cpu).Seconds() * 1000,
		readMB: float64(after.readBytes-before.readBytes) / 1e6}
	h.check(errors.Join(err, f.noteMemory(r.process.PID())))
	return f
}
