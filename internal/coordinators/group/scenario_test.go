package group

import (
	"strings"

	"github.com/cockroachdb/datadriven"
)

// scenarios are the states in which the cases of a transcript begin.
var scenarios = map[string]string{
	"empty": `set delay=0
		topic t partitions=2`,
	// The members a-1 and b-2 of a classic group have joined generation 1. Sessions last 10 s, and rebalances 15 s.
	"joined": `given empty
		join a v=3 rebalance=15000
		join b v=3 rebalance=15000
		now plus=0`,
	"stable": `given joined
		sync a-1 give=(a-1:t-0,b-2:t-1)
		sync b-2`,
	// The same with static members.
	"static-joined": `given empty
		join a instance=a rebalance=15000
		join b instance=b rebalance=15000
		now plus=0`,
	"static-stable": `given static-joined
		sync a-1 give=(a-1:t-0,b-2:t-1)
		sync b-2`,
	// The member a of a consumer group owns both partitions in epoch 2. Sessions last 45 s.
	"consumer": `given empty
		consume a topics=t rebalance=15000`,
	// It has 15 s to revoke t-1, for which b waits in epoch 3.
	"revoking": `given consumer
		consume b topics=t
		consume a epoch=2`,
	// The classic members a-1 and b-2 are still in epoch 1 of a consumer group, and c is in epoch 2.
	"mixed": `given stable
		consume c topics=t`,
	// The member a of a streams group is in epoch 2. It has 10 s to revoke task 1, for which b waits in epoch 3.
	"streams": `given empty
		stream a
		stream b
		stream a epoch=2`,
}

func init() {
	// given SCENARIO starts over in that scenario, and continues like quietly.
	commands["given"] = func(w *testHost, a *args) {
		script, ok := scenarios[a.who()]
		if !ok {
			a.d.Fatalf(a.t, "unknown scenario")
		}
		*w = *newTestHost()
		w.restart()
		runQuietly(w, a, script+"\n"+a.d.Input)
	}
	// quietly runs the commands on the following lines, and discards their output.
	commands["quietly"] = func(w *testHost, a *args) { runQuietly(w, a, a.d.Input) }
	// members shows the state and the size of each group.
	commands["members"] = func(w *testHost, _ *args) {
		for _, id := range sortedKeys(w.m.groups) {
			g := w.m.groups[id]
			w.printf("%s %s %s members=%d", id, g.kind(), g.stateName(), g.size())
		}
	}
}

func runQuietly(w *testHost, a *args, script string) {
	for line := range strings.Lines(script) {
		name, arguments, err := datadriven.ParseLine(strings.TrimSpace(line))
		if err != nil || commands[name] == nil {
			a.d.Fatalf(a.t, "invalid command %q (%v)", line, err)
		}
		commands[name](w, &args{a.t, &datadriven.TestData{Pos: a.d.Pos, Cmd: name, CmdArgs: arguments}})
	}
	w.out.Reset()
}
