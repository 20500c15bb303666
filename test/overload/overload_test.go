//go:build linux && oracle

package overload

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

var (
	cpuFlag      = flag.Float64("overload-cpu", 0.25, "the CPU quota of each node, in cores")
	baselineFlag = flag.String("overload-baseline", "", "the absolute path of another Tidemark binary to measure")
	resultsFlag  = flag.String("overload-results", "",
		"a directory in which to save the results, and to find those that -run leaves out")
	pageFlag     = flag.Bool("overload-page", false, "write the tables into the manual")
	profilesFlag = flag.String("overload-profiles", "",
		"a directory for the nodes' logs, and for a CPU profile of Tidemark under each load")
)

// loadTime is the length of a load, and the time after which its clients give up.
const loadTime = 30 * time.Second

// contender is a program under test.
type contender struct {
	name    string
	program cluster.Program
}

var (
	baseline   = contender{"Tidemark-baseline", cluster.Go}
	current    = contender{"Tidemark", cluster.Go}
	contenders = []contender{{"Kafka", cluster.Java}, baseline, current}
)

// binary returns the path of a Tidemark contender.
func (who contender) binary(t *testing.T) string {
	if who == baseline {
		return *baselineFlag
	}
	return proc.Tidemark(t)
}

// title names the contender in the tables.
func (who contender) title() string {
	switch who {
	case current:
		return who.name
	case baseline:
		return filepath.Base(*baselineFlag)
	}
	return who.name + " " + oracle.Version
}

// The topologies.
const (
	combined  = "combined"
	dedicated = "dedicated"
)

var topologies = []string{combined, dedicated}

// scenario is one kind of overload.
type scenario struct {
	name       string
	work       string // the unit of its useful work
	partitions int
	// prepare runs without quotas.
	prepare func(*testing.T, *run) load
}

// load runs clients until they are done or ctx ends, and closes them. It does not run on the test's goroutine.
type load func(ctx context.Context) (outcome, error)

// outcome is what the clients of a load got.
type outcome struct {
	Work           int // done within the clients' timeout
	LibrdkafkaWork int // the part of Work that librdkafka got
	// These rates per second are set only by the loads at ten times the peak.
	Peak, Offered, Served float64
	// These are set only by mixed-timeouts: the acknowledged requests of all clients, and the longest wait for one.
	Requests    int
	LongestWait time.Duration
}

// The restart comes last, because it leaves a JVM cold.
var (
	storms = []scenario{
		{"backlog", "batches", 6, prepareBacklog},
		{"backfill", "MiB", backfillPartitions, prepareBackfill},
		{"rebalance", "joins", membersPerGroup, prepareRebalance},
		{"mixed-timeouts", "patient clients", 6, prepareMixedTimeouts},
		{"reconnect", "clients", 6, prepareReconnect},
	}
	tenfolds = []scenario{
		{"tenfold-connections", "connections", 1, prepareTenfoldConnections},
		{"tenfold-produce", "requests", 4, prepareTenfoldProduce},
	}
)

// TestOverload runs one cluster at a time. All must keep the records that they acknowledge, but only the current
// Tidemark must stay intact.
func TestOverload(t *testing.T) {
	if *pageFlag && *resultsFlag != "" {
		t.Fatal("-overload-page cannot be used with -overload-results, because the page names one run for all results")
	}
	results := loadResults(t)
	for _, who := range contenders {
		if who == baseline && *baselineFlag == "" {
			continue
		}
		t.Run(who.name, func(t *testing.T) {
			for _, topology := range topologies {
				t.Run(topology, func(t *testing.T) { runScenarios(t, who, topology, results) })
			}
		})
	}
	fmt.Print("\n", results.tables())
	if *pageFlag && !t.Failed() {
		results.writePage(t)
	}
}

func runScenarios(t *testing.T, who contender, topology string, results results) {
	c := startCluster(t, who, topology)
	scenarios := storms
	if topology == combined {
		scenarios = slices.Concat(tenfolds, storms)
	}
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			key := resultKey{who.name, topology, s.name}
			results.remove(t, key) // an incomplete run must not show an earlier result
			r := measure(t, c, s)
			r.Title = who.title()
			t.Logf("%+v", r)
			results.add(t, key, r)
			if who == current {
				must.Succeed(t, r.violations())
			}
		})
	}
}
