package health

import (
	"fmt"
	"testing"
	"time"

	"tidemark/internal/kafka"
)

var (
	dirA, dirB = kafka.UUID{1}, kafka.UUID{2}

	healthy  = Peer{Responded: true, Report: &Report{}}
	slowing  = Peer{Responded: true, Report: &Report{ProbeDelay: Tick}}
	hung     = Peer{Responded: true, Report: &Report{Problem: HungDisk}}
	full     = Peer{Responded: true, Report: &Report{Problem: FullDisk, FullDirs: []kafka.UUID{dirA}}}
	blocked  = Peer{Responded: true, Report: &Report{CallBackFailed: true}, Silent: true}
	java     = Peer{Responded: true}
	noAnswer = Peer{Silent: true}

	slowPeer     = Peer{Slow: true, Silent: true}
	slowCallBack = Peer{Responded: true, Report: &Report{CallBackTimedOut: true}, Silent: true}
)

// partition returns a partition that the first member of its ISR leads.
func partition(minISR int, isr ...int32) Partition {
	return Partition{Leader: isr[0], Replicas: []int32{1, 2, 3}, Directories: []kafka.UUID{dirA, dirA, dirA}, ISR: isr,
		MinISR: minISR}
}

// input returns the input of broker 1.
func input(disk Problem, second, third Peer, partitions ...Partition) Input {
	for i := range partitions {
		partitions[i].Index = int32(i)
	}
	return Input{Now: time.Unix(1e9, 0), Disk: disk, Peers: map[int32]Peer{2: second, 3: third},
		Witnesses: []int32{2, 3}, View: View{Active: []int32{1, 2, 3}, Partitions: partitions}}
}

func outcome(d Decision) string {
	switch {
	case d.Fence:
		return "fence"
	case d.Aside:
		return fmt.Sprintf("resign %d, withdraw %d, keep %d", len(d.Resign), len(d.Withdrawn), d.Kept)
	}
	return "stay"
}

func TestWhatABrokerGivesUp(t *testing.T) {
	led, followed, sole := partition(2, 1, 2, 3), partition(2, 2, 1, 3), partition(1, 1)
	elsewhere := led
	elsewhere.Directories = []kafka.UUID{dirB, dirB, dirB}
	oneFull := input(FullDisk, healthy, healthy, led, elsewhere)
	oneFull.FullDirs, oneFull.HasRoom = []kafka.UUID{dirA}, true
	otherHung := input(HungDisk, healthy, noAnswer, partition(2, 1, 2))
	otherHung.WritableDirs = []kafka.UUID{dirA}
	for name, c := range map[string]struct {
		in   Input
		want string
	}{
		"healthy":             {input("", healthy, healthy, led), "stay"},
		"slow":                {input(SlowDisk, healthy, healthy, led, followed), "fence"},
		"beside Kafka":        {input(SlowDisk, java, java, led), "fence"},
		"sole replica":        {input(SlowDisk, healthy, healthy, led, sole), "resign 1, withdraw 0, keep 1"},
		"two slow":            {input(SlowDisk, slowing, healthy, led, followed), "stay"},
		"two slow, min ISR 1": {input(SlowDisk, slowing, healthy, partition(1, 1, 2, 3)), "fence"},
		"all slow":            {input(SlowDisk, slowing, slowing, partition(1, 1, 2, 3)), "stay"},
		"two hung":            {input(HungDisk, hung, healthy, led, followed), "resign 1, withdraw 0, keep 1"},
		"all hung":            {input(HungDisk, hung, hung, led), "stay"},
		"all full":            {input(FullDisk, full, full, led), "stay"},
		"all full, lagging":   {input(FullDisk, full, full, led, partition(2, 2, 3)), "stay"},
		"hung at min ISR":     {input(HungDisk, healthy, noAnswer, partition(2, 1, 2)), "fence"},
		"another disk hung":   {otherHung, "stay"},
		"others have room":    {input(FullDisk, full, full, elsewhere), "fence"},
		"one full directory":  {oneFull, "resign 1, withdraw 0, keep 0"},
		"dead followers":      {input(HungDisk, noAnswer, noAnswer, led), "stay"},
		"single node":         {Input{Disk: HungDisk}, "stay"},
	} {
		if got := outcome((&Node{ID: 1}).Step(c.in)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestReachability(t *testing.T) {
	const fencedWithin = 12 * time.Second
	for name, c := range map[string]struct {
		second, third Peer
		after         time.Duration
		noController  bool
		want          string
	}{
		"both say so":                 {blocked, blocked, time.Second, false, "fence"},
		"slow":                        {slowCallBack, slowCallBack, fencedWithin - Tick, false, "stay"},
		"behind a dead proxy":         {slowCallBack, slowCallBack, fencedWithin, false, "fence"},
		"slow witnesses":              {slowPeer, slowPeer, time.Minute, false, "stay"},
		"one broken link":             {blocked, healthy, time.Minute, false, "stay"},
		"perhaps dead":                {noAnswer, noAnswer, fencedWithin - Tick, false, "stay"},
		"silent, but never fenced":    {noAnswer, noAnswer, fencedWithin, false, "fence"},
		"no controller to fence them": {noAnswer, noAnswer, time.Minute, true, "stay"},
	} {
		n, in := Node{ID: 1, FencedWithin: fencedWithin}, input("", c.second, c.third, partition(2, 1, 2, 3))
		in.NoController = c.noController
		if d := n.Step(in); d.Aside || d.KeepFollowers != (c.third == blocked || c.third == slowCallBack) {
			t.Errorf("%s: %+v at the first sign", name, d)
		}
		in.Now = in.Now.Add(c.after)
		if got := outcome(n.Step(in)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// A witness that lacks CPU time can miss that its TCP connection has been established.
func TestSingleFailedCallBacksProveNothing(t *testing.T) {
	n := Node{ID: 1, FencedWithin: time.Minute}
	for _, p := range []Peer{noAnswer, blocked, slowCallBack, blocked} {
		if d := n.Step(input("", p, p, partition(2, 1, 2, 3))); d.Problem != "" {
			t.Fatalf("%+v", d)
		}
	}
}

func TestReplicasWithoutContactLeaveInTurn(t *testing.T) {
	second := partition(1, 2, 1, 3)
	second.Replicas = second.ISR
	n, in := Node{ID: 1, FencedWithin: handoverStagger}, input("", noAnswer, noAnswer, partition(1, 1, 2, 3), second)
	for i, want := range []string{"stay", "resign 1, withdraw 0, keep 1", "fence"} {
		if got := outcome(n.Step(in)); got != want {
			t.Errorf("step %d: %s, want %s", i, got, want)
		}
		in.Now = in.Now.Add(handoverStagger)
	}
}

func TestBackoffGrowsWithEachRelapse(t *testing.T) {
	n, now := Node{ID: 1}, time.Unix(1e9, 0)
	for i, want := range []time.Duration{5, 10, 20, 5} {
		if i == 3 {
			now = now.Add(relapseWindow)
		}
		ill, well := input(SlowDisk, healthy, healthy, partition(2, 1, 2, 3)), input("", healthy, healthy, partition(2, 2, 3))
		ill.Now, well.Now = now, now
		for n.Step(ill); n.Step(well).AvoidLeadership; {
			if d := n.Step(well); outcome(d) != "stay" || len(d.Withdrawn) > 0 || d.NotReadyReason() != "" {
				t.Fatalf("a healthy broker stays out of service: %+v", d)
			}
			well.Now = well.Now.Add(Tick)
		}
		if now = well.Now; now.Sub(ill.Now) != want*time.Second {
			t.Errorf("return %d took %v", i, now.Sub(ill.Now))
		}
	}
}

func TestSlowBrokerReturnsWhereItIsNeeded(t *testing.T) {
	n := Node{ID: 1}
	n.Step(input(SlowDisk, healthy, healthy, partition(2, 1, 2, 3)))
	d := n.Step(input(SlowDisk, healthy, noAnswer, partition(2, 2), partition(1, 2)))
	if got := outcome(d); got != "resign 0, withdraw 1, keep 1" {
		t.Error(got)
	}
}

func TestOutdatedViewCausesNoSecondResignation(t *testing.T) {
	n, in := Node{ID: 1}, input(HungDisk, java, java, partition(2, 1, 2, 3), partition(1, 1))
	n.Resigned(n.Step(in).Resign)
	if d := n.Step(in); outcome(d) != "resign 0, withdraw 1, keep 1" || !d.Stale {
		t.Errorf("%+v", d)
	}
	in.View.Partitions[0].Epoch++
	if len(n.Step(in).Resign) != 1 {
		t.Error("a replica that has rejoined stays in the ISR")
	}
}

func TestCutOffNeedsProof(t *testing.T) {
	n, in := Node{ID: 1}, input("", healthy, healthy, partition(2, 1, 2, 3))
	in.NoController = true
	if n.Step(in).Problem != "" {
		t.Error("an outage of the controllers stops the broker")
	}
	in.View = View{Offset: 1, Active: []int32{2, 3}}
	if d := n.Step(in); d.Problem != CutOff || !d.Stale || d.NotReadyReason() == "" {
		t.Errorf("%+v", d)
	}
}

func TestUnreachableLeaderKeepsAPartitionThatStillCommits(t *testing.T) {
	n, in := Node{ID: 1}, input("", healthy, blocked, partition(2, 1, 2), partition(2, 1, 3))
	in.Peers[4] = blocked
	n.Step(in)
	if d := n.Step(in); len(d.Resign) != 1 || d.Resign[0].Index != 1 {
		t.Errorf("%+v", d)
	}
}

func TestBrokerKeepsUnreplicatedRecords(t *testing.T) {
	for name, c := range map[string]struct {
		disk      Problem
		peer      Peer
		wantDrain bool
	}{"slow": {SlowDisk, healthy, true}, "unreachable": {"", blocked, false}} {
		n, in := Node{ID: 1}, input(c.disk, c.peer, c.peer, partition(2, 1, 2, 3), partition(2, 1, 2, 3))
		in.Unreplicated = map[kafka.TopicIDPartition]bool{in.View.Partitions[0].ID(): true}
		n.Step(in)
		d := n.Step(in)
		if outcome(d) != "resign 1, withdraw 0, keep 1" || d.Resign[0].Index != 1 || d.Drain != c.wantDrain {
			t.Errorf("%s: %+v", name, d)
		}
		in.Unreplicated = nil
		if d := n.Step(in); !d.Fence {
			t.Errorf("%s, once the followers have caught up: %+v", name, d)
		}
	}
}
