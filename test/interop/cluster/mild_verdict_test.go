//go:build oracle

package cluster_test

import (
	"fmt"
	"slices"
	"testing"

	"tidemark/test/harness/cluster"
)

// inFlightMargin is the number of records with acks=1 that one partition may lose or duplicate, beyond Kafka's figure,
// when a fault hits its leader. Whether the last records reach a follower, and their responses the client, is a matter
// of chance in both programs, so Kafka would fail an exact comparison with itself.
const inFlightMargin = 5

// mildResult is the result of one cluster.
type mildResult struct {
	Schedule    []mildFault
	Tallies     []tally
	Application []applicationTally // for each fault
}

// sum adds up some tallies, and counts their producers. A nil result has none.
func (r *mildResult) sum(selected func(tally) bool) (total tally, producers int) {
	if r == nil {
		return total, 0
	}
	seen := map[mildProducer]bool{}
	for _, c := range r.Tallies {
		if selected(c) {
			seen[c.mildProducer] = true
			total.Leaders += c.Leaders
			total.Acknowledged += c.Acknowledged
			total.Lost += c.Lost
			total.LostProtected += c.LostProtected
			total.Duplicated += c.Duplicated
			total.Fatal += c.Fatal
			total.WithoutWrites += c.WithoutWrites
			total.UnderReplicated += c.UnderReplicated
		}
	}
	return total, len(seen)
}

// worseThan describes each figure in which a cluster with the given brokers is worse than Kafka.
//
// Fatal errors and the records of idempotent producers have no margin. Neither has the loss of records that were sent
// during a pause, since they were not in flight when it began, or around a disk stall. Other records with acks=1 have
// [inFlightMargin]. No exactly-once producer may hang after the graceful stop of a Tidemark broker, even if some do on
// Kafka. Other hangs are only reported, because librdkafka's bug strikes by chance in both programs.
//
// Records with acks=1 are not compared for a fault that hits only Kafka brokers. For example, it depends on the time of
// the last heartbeat whether such a broker is fenced in a pause of 8 s, and then loses what waits in its sockets.
func (r *mildResult) worseThan(kafka *mildResult, brokers []cluster.Program) (findings []string) {
	compare := func(fault any, what string, margin int, selected func(tally) bool, of func(tally) int) {
		ours, producers := r.sum(selected)
		theirs, _ := kafka.sum(selected)
		if of(ours) > of(theirs)+margin*producers {
			findings = append(findings, fmt.Sprintf("%v: %d %s; Kafka has %d, and the margin is %d",
				fault, of(ours), what, of(theirs), margin*producers))
		}
	}
	hitsTidemark := func(f mildFault) bool {
		return slices.ContainsFunc(f.Brokers, func(id int32) bool { return brokers[id-1] == cluster.Go })
	}
	margins := map[faultKind]int{}
	for i, f := range r.Schedule {
		if hitsTidemark(f) {
			margins[f.Kind] += inFlightMargin * len(f.Brokers)
			compare(f, "lost records that were sent during the fault", 0,
				func(c tally) bool { return c.Fault == i }, func(c tally) int { return c.LostProtected })
		}
	}
	lost, duplicated := func(c tally) int { return c.Lost }, func(c tally) int { return c.Duplicated }
	const all = "all faults"
	compare(all, "fatal errors", 0, func(tally) bool { return true }, func(c tally) int { return c.Fatal })
	compare(all, "lost records with acks=all", 0, tally.idempotent, lost)
	compare(all, "duplicates with acks=all", 0, tally.idempotent, duplicated)
	application := r.sumApplication(anyFault)
	if theirs := kafka.sumApplication(anyFault).Fatal; application.Fatal > theirs {
		findings = append(findings, fmt.Sprintf("%d fatal errors in the exactly-once application; Kafka has %d",
			application.Fatal, theirs))
	}
	if hung := application.HungAfterTidemarkStop; hung > 0 {
		findings = append(findings, fmt.Sprintf("%d exactly-once producers hang after a graceful stop", hung))
	}
	for kind, margin := range margins {
		selected := func(c tally) bool {
			return !c.idempotent() && r.Schedule[c.Fault].Kind == kind && hitsTidemark(r.Schedule[c.Fault])
		}
		compare(kind, "lost records with acks=1", margin, selected, lost)
		compare(kind, "duplicates with acks=1", margin, selected, duplicated)
	}
	return findings
}

func TestMildVerdict(t *testing.T) {
	const pause, otherPause, pauseOfKafka, kill = 0, 1, 2, 3
	schedule := []mildFault{{Kind: brokerPause, Brokers: []int32{2}}, {Kind: brokerPause, Brokers: []int32{3}},
		{Kind: brokerPause, Brokers: []int32{1}}, {Kind: singleKill, Brokers: []int32{2}}}
	for _, c := range []struct {
		acks        string
		ours, kafka tally
		worse       bool
	}{
		{"all", tally{Fault: kill, Lost: 1}, tally{}, true},
		{"all", tally{Fault: pauseOfKafka, Duplicated: 1}, tally{}, true},
		{"all", tally{Duplicated: 1}, tally{Fault: kill, Duplicated: 1}, false},
		{"all", tally{WithoutWrites: 9000, UnderReplicated: 9000}, tally{}, false},
		{"1", tally{Fatal: 1}, tally{}, true},
		{"1", tally{Fault: kill, Lost: inFlightMargin + 1}, tally{Fault: kill, Lost: 1}, false},
		{"1", tally{Fault: kill, Lost: inFlightMargin + 1}, tally{Fault: pause, Lost: 99}, true},
		{"1", tally{Fault: kill, Duplicated: inFlightMargin + 1}, tally{}, true},
		{"1", tally{Lost: 1, LostProtected: 1}, tally{Fault: otherPause, Lost: 99, LostProtected: 99}, true},
		{"1", tally{Fault: pauseOfKafka, Lost: 99, LostProtected: 99}, tally{}, false},
	} {
		c.ours.Acks, c.kafka.Acks = c.acks, c.acks
		ours := &mildResult{Schedule: schedule, Tallies: []tally{c.ours}}
		kafka := &mildResult{Schedule: schedule, Tallies: []tally{c.kafka}}
		if findings := ours.worseThan(kafka, cluster.Mixed); (len(findings) > 0) != c.worse {
			t.Errorf("%+v: got the findings %q", c, findings)
		}
	}
}
