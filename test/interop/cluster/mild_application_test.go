//go:build oracle

package cluster_test

import (
	"slices"
	"testing"

	"tidemark/test/harness/clients"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/exactlyonce"
)

// brokerHit is the start of a fault on one broker.
type brokerHit struct {
	time     int64 // Unix milliseconds
	fault    int   // an index into the schedule
	program  cluster.Program
	graceful bool
}

// applicationTally is the effect of one fault on the exactly-once application, or a sum of such effects.
type applicationTally struct {
	Fatal, Hung int
	// HungAfterTidemarkStop counts the hangs that began when the last hit was the graceful stop of a Tidemark broker.
	HungAfterTidemarkStop int
}

// tallyApplication returns one tally for each fault. Failures before the first hit count toward the first fault.
func tallyApplication(hits []brokerHit, failures []exactlyonce.Failure) []applicationTally {
	tallies := make([]applicationTally, hits[len(hits)-1].fault+1)
	for _, f := range failures {
		var last brokerHit
		for _, hit := range hits {
			if hit.time <= f.Time {
				last = hit
			}
		}
		c := &tallies[last.fault]
		if !f.Hung {
			c.Fatal++
			continue
		}
		c.Hung++
		if last.graceful && last.program == cluster.Go {
			c.HungAfterTidemarkStop++
		}
	}
	return tallies
}

// sumApplication adds up the tallies of some faults. A nil result has none.
func (r *mildResult) sumApplication(selected func(mildFault) bool) (total applicationTally) {
	if r == nil {
		return total
	}
	for i, c := range r.Application {
		if selected(r.Schedule[i]) {
			total.Fatal += c.Fatal
			total.Hung += c.Hung
			total.HungAfterTidemarkStop += c.HungAfterTidemarkStop
		}
	}
	return total
}

func anyFault(mildFault) bool { return true }

func TestMildApplicationTally(t *testing.T) {
	hits := []brokerHit{
		{time: 100, program: cluster.Go, graceful: true},
		{time: 200, program: cluster.Go},
		{time: 300, program: cluster.Java, graceful: true, fault: 1},
	}
	var failures []exactlyonce.Failure
	for _, f := range []clients.Failure{{Time: 50}, {Time: 150, Hung: true}, {Time: 250, Hung: true},
		{Time: 350, Hung: true}} {
		failures = append(failures, exactlyonce.Failure{Failure: f})
	}
	want := []applicationTally{{Fatal: 1, Hung: 2, HungAfterTidemarkStop: 1}, {Hung: 1}}
	got := tallyApplication(hits, failures)
	if !slices.Equal(got, want) {
		t.Fatalf("got %+v\nwant %+v", got, want)
	}
	result := &mildResult{Schedule: make([]mildFault, len(got)), Application: got}
	if findings := result.worseThan(result, nil); len(findings) != 1 {
		t.Errorf("a hang after a graceful stop gives the findings %q", findings)
	}
}
