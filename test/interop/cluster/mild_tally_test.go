//go:build oracle

package cluster_test

import (
	"cmp"
	"slices"
	"sort"
	"testing"

	"tidemark/test/harness/clients"
)

// shortestGap is the time without an acknowledgement, in milliseconds, from which a partition counts as unavailable.
const shortestGap = 500

// timeSpan holds Unix milliseconds.
type timeSpan struct{ from, to int64 }

// faultPeriod is the time from shortly before one fault until the next period starts, in Unix milliseconds.
type faultPeriod struct {
	start int64
	// No record that is sent during protected may be lost. That is the time of a pause. A broker with a stalled disk
	// keeps running, so there it is the whole period up to the test's own election of the preferred leaders.
	protected timeSpan
	leaders   map[string]int // for each topic, the number of partition leaders that the fault hit
}

// tally is the effect of one fault on one producer, or a sum of such effects.
type tally struct {
	mildProducer
	Fault int // an index into the schedule

	Leaders, Acknowledged, Lost, Duplicated, Fatal int
	LostProtected                                  int   // see faultPeriod.protected
	WithoutWrites, UnderReplicated                 int64 // milliseconds
}

// tallyFaults returns one tally for each period. A record belongs to the period in which it was sent. Records and
// errors from before the first period count toward it, but times do not, because they measure the clients' startup.
func tallyFaults(p mildProducer, periods []faultPeriod, s *clients.Stream, copies map[int]int,
	underReplicated []timeSpan,
) []tally {
	tallies := make([]tally, len(periods))
	for i, period := range periods {
		tallies[i] = tally{mildProducer: p, Fault: i, Leaders: period.leaders[p.topic()]}
	}
	at := func(ms int64) *tally {
		return &tallies[sort.Search(len(periods)-1, func(i int) bool { return ms < periods[i+1].start })]
	}
	var gaps []timeSpan
	latest := map[int32]int64{}
	for _, ack := range s.Acks {
		c := at(ack.Sent)
		c.Acknowledged++
		if copies[ack.Number] == 0 {
			c.Lost++
			if span := periods[c.Fault].protected; span.from < ack.Sent && ack.Sent < span.to {
				c.LostProtected++
			}
		}
		if ack.Time-latest[ack.Partition] >= shortestGap {
			gaps = append(gaps, timeSpan{latest[ack.Partition], ack.Time})
		}
		latest[ack.Partition] = ack.Time
	}
	// A record without an acknowledgement can have duplicates too. It takes its time from the record before it.
	byNumber := slices.SortedFunc(slices.Values(s.Acks), func(a, b clients.Ack) int { return a.Number - b.Number })
	for number, count := range copies {
		i := sort.Search(len(byNumber)-1, func(i int) bool { return number < byNumber[i+1].Number })
		at(byNumber[i].Sent).Duplicated += count - 1
	}
	for _, f := range s.Failures {
		at(f.Time).Fatal++
	}
	for _, span := range disjointSpans(gaps, periods[0].start) {
		at(span.from).WithoutWrites += span.to - span.from
	}
	for _, span := range disjointSpans(underReplicated, periods[0].start) {
		at(span.from).UnderReplicated += span.to - span.from
	}
	return tallies
}

// disjointSpans sorts spans, and removes their overlaps and the time before start.
func disjointSpans(spans []timeSpan, start int64) (disjoint []timeSpan) {
	slices.SortFunc(spans, func(a, b timeSpan) int { return cmp.Compare(a.from, b.from) })
	for _, span := range spans {
		if span.to > start {
			disjoint = append(disjoint, timeSpan{max(span.from, start), span.to})
			start = span.to
		}
	}
	return disjoint
}

func TestMildTally(t *testing.T) {
	periods := []faultPeriod{{start: 1000, protected: timeSpan{1200, 3000}}, {start: 3200}}
	s := &clients.Stream{Failures: []clients.Failure{{Time: 3400}}, Acks: []clients.Ack{
		{Number: 1, Sent: 900, Time: 950},
		{Number: 2, Sent: 900, Time: 950, Partition: 1},
		{Number: 3, Sent: 1100, Time: 1150},
		{Number: 4, Sent: 1300, Time: 3000, Partition: 1},
		{Number: 5, Sent: 1300, Time: 3100},
		{Number: 6, Sent: 3300, Time: 3350},
	}}
	got := tallyFaults(mildProducer{}, periods, s, map[int]int{1: 1, 2: 1, 5: 3, 6: 1, 7: 2},
		[]timeSpan{{900, 1100}, {3200, 3500}})
	want := []tally{
		{Acknowledged: 5, Lost: 2, LostProtected: 1, Duplicated: 2, WithoutWrites: 2100, UnderReplicated: 100},
		{Fault: 1, Acknowledged: 1, Duplicated: 1, Fatal: 1, UnderReplicated: 300},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}
