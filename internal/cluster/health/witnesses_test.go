package health

import (
	"slices"
	"testing"
	"time"
)

func brokerIDs(n int32) (ids []int32) {
	for id := range n {
		ids = append(ids, id+1)
	}
	return ids
}

func TestWitnessesShareTheLoad(t *testing.T) {
	for _, size := range []int32{1, 3, 5, 6, 30, 100} {
		want, asked := min(int(size)-1, maxWitnesses), map[int32]int{}
		for _, id := range brokerIDs(size) {
			witnesses := slices.Compact(slices.Sorted(slices.Values(Witnesses(id, brokerIDs(size)))))
			if len(witnesses) != want || slices.Contains(witnesses, id) {
				t.Fatalf("broker %d of %d has the witnesses %v", id, size, witnesses)
			}
			for _, witness := range witnesses {
				asked[witness]++
			}
		}
		for id, times := range asked {
			if times != want {
				t.Errorf("broker %d of %d is a witness for %d", id, size, times)
			}
		}
	}
}

// inputAmong20 returns the input of broker 1, after it has got the same response from all whom it has asked.
func inputAmong20(disk Problem, response Peer, askedAll bool) Input {
	in := input(disk, Peer{}, Peer{}, partition(1, 1, 2, 3))
	in.View.Active = brokerIDs(20)
	in.Witnesses = Witnesses(1, in.View.Active)
	in.OnlyWitnesses = !askedAll
	for _, id := range in.View.Active[1:] {
		in.Peers[id] = Peer{}
		if askedAll || slices.Contains(in.Witnesses, id) {
			in.Peers[id] = response
		}
	}
	return in
}

func TestAllBrokersAreAskedOnlyIfAWitnessCouldTakeOver(t *testing.T) {
	for name, c := range map[string]struct {
		disk     Problem
		response Peer
		askAll   bool
	}{
		"false alarm":       {"", healthy, false},
		"slow call-backs":   {"", slowCallBack, false},
		"no responses":      {"", noAnswer, false},
		"all slow":          {SlowDisk, slowing, false},
		"all hung":          {HungDisk, hung, false},
		"all full":          {FullDisk, full, false},
		"alone slow":        {SlowDisk, healthy, true},
		"alone unreachable": {"", blocked, true},
	} {
		n, in := Node{ID: 1, FencedWithin: time.Minute}, inputAmong20(c.disk, c.response, false)
		n.Step(in)
		if d := n.Step(in); d.AskAll != c.askAll || outcome(d) != "stay" {
			t.Errorf("%s: %+v", name, d)
		}
		if !c.askAll {
			continue
		}
		in = inputAmong20(c.disk, c.response, true)
		if c.disk == "" { // the other brokers must fail to call back twice too
			n.Step(in)
		}
		if d := n.Step(in); !d.AskAll || outcome(d) != "fence" {
			t.Errorf("%s, after asking all: %+v", name, d)
		}
	}
}

func TestBrokersThatWereNotAskedDoNotCountAgainstTheWitnesses(t *testing.T) {
	n, in := Node{ID: 1, FencedWithin: time.Second}, inputAmong20("", healthy, false)
	in.Peers[3] = noAnswer
	for range 3 {
		if d := n.Step(in); d.Problem != "" {
			t.Fatalf("%+v", d)
		}
		in.Now = in.Now.Add(time.Minute)
	}
}

func TestMostWitnessesAreInTheOwnRack(t *testing.T) {
	inTwoRacks := func(askedAll bool) Input {
		in := inputAmong20("", blocked, askedAll)
		for id := range in.Peers {
			if id != in.Witnesses[0] && slices.Contains(in.Witnesses, id) {
				in.Peers[id] = healthy
			}
		}
		return in
	}
	n := Node{ID: 1, FencedWithin: time.Minute}
	n.Step(inTwoRacks(false))
	if d := n.Step(inTwoRacks(false)); !d.AskAll || d.Problem != "" {
		t.Fatalf("after one witness has failed twice: %+v", d)
	}
	n.Step(inTwoRacks(true))
	if d := n.Step(inTwoRacks(true)); d.Problem != Unreachable {
		t.Errorf("after most brokers have failed twice: %+v", d)
	}
}

// If the followers left the ISR first, none would be silent any more, and nobody could take over.
func TestFollowersStayWhileCallBacksTimeOut(t *testing.T) {
	n := Node{ID: 1, FencedWithin: time.Minute}
	if d := n.Step(input("", slowCallBack, slowCallBack, partition(2, 1, 2, 3))); !d.KeepFollowers || d.Problem != "" {
		t.Errorf("%+v", d)
	}
}
