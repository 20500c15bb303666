//go:build synctests

package sim

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"runtime/pprof"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/simnet"
	"tidemark/test/harness/trial"
)

// shortTests are those that -short selects, unless -run does. The race detector is too slow for all.
const shortTests = "^(TestRandomFaults|TestDeadLetters|TestChangesOfVoters)$"

func TestMain(m *testing.M) {
	flag.Parse()
	// A panic of a node ends the process. With this setting, its stack trace names the test and so the seed.
	err := os.Setenv("GODEBUG", "tracebacklabels=1,"+os.Getenv("GODEBUG"))
	if testing.Short() && flag.Lookup("test.run").Value.String() == "" {
		err = errors.Join(err, flag.Set("test.run", shortTests))
	}
	if err != nil {
		panic(err)
	}
	debug.SetGCPercent(300) // saves a tenth of the processor time
	m.Run()
}

// startDate is the simulated time at which each cluster starts. It is later than the data of all releases.
var startDate = time.Date(2027, time.January, 3, 0, 0, 0, 0, time.UTC)

// hangLimit bounds the real time of a test. The simulated clock cannot do that, because it stands still while a
// goroutine spins or waits for a mutex.
const hangLimit = 2 * proc.Timeout

type (
	scenarioFunc = func(*testing.T, *cluster.Cluster)
	scenarios    map[string]scenarioFunc
)

// simulate runs a parallel test in a bubble, on a cluster that is neither formatted nor started. A failure prints the
// command that repeats the test with a seed.
func simulate(t *testing.T, seed uint64, o cluster.Options, test scenarioFunc) {
	t.Parallel()
	repeat := fmt.Sprintf("to repeat this test: TIDEMARK_SEED=%d go test -tags synctests ./test/sim -count=10 -run '^%s$'",
		seed, t.Name())
	var running atomic.Pointer[cluster.Cluster]
	abort := func(cause any) {
		fmt.Fprintf(os.Stderr, "%s: %v\n%s\n", t.Name(), cause, repeat)
		if c := running.Load(); c != nil {
			fmt.Fprintln(os.Stderr, c.Report())
		}
		debug.SetTraceback("all")
		panic(cause)
	}
	watchdog := time.AfterFunc(hangLimit, func() { abort("the test hangs") })
	defer func() {
		watchdog.Stop()
		if deadlock := recover(); deadlock != nil {
			abort(deadlock)
		}
		if t.Failed() {
			t.Log(repeat)
		}
	}()
	pprof.SetGoroutineLabels(pprof.WithLabels(t.Context(), pprof.Labels("test", t.Name())))
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		time.Sleep(time.Until(startDate))
		o.Network, o.Controller = nw, cluster.Go
		c := cluster.New(t, o)
		running.Store(c)
		test(t, c)
	})
	// cobra keeps each command that has run in a global map, and with it the cluster that its client has dialed.
	if c := running.Swap(nil); c != nil {
		*c = cluster.Cluster{}
	}
}

// run is simulate for a scenario that needs a running cluster.
func run(t *testing.T, o cluster.Options, test scenarioFunc) {
	simulate(t, trial.Seed(t), o, func(t *testing.T, c *cluster.Cluster) {
		c.Format(t)
		c.Launch(t)
		test(t, c)
	})
}

// runAndVerify is run for a scenario that leaves all brokers running. It also verifies their files.
func runAndVerify(t *testing.T, o cluster.Options, test scenarioFunc) {
	run(t, o, func(t *testing.T, c *cluster.Cluster) {
		test(t, c)
		c.Finish(t)
	})
}

// runEach calls runAndVerify in a subtest for each scenario.
func runEach(t *testing.T, o cluster.Options, all scenarios) {
	t.Parallel()
	for name, test := range all {
		t.Run(name, func(t *testing.T) { runAndVerify(t, o, test) })
	}
}
