//go:build oracle

package letters

import (
	"fmt"
	"strings"
	"testing"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/pair"
	"tidemark/test/harness/proc"
)

// judge is the first Kafka with dead letters.
const judge = "4.4.0"

func TestScriptsWithKafka(t *testing.T) {
	runScripts(t, oracle.Get(t, judge).Start(t, oracle.NodeOptions{Properties: settings}).Addr)
}

// TestLettersChangeHands kills each broker while it owes letters, and lets the other one write them.
func TestLettersChangeHands(t *testing.T) {
	kafka, tidemark := pair.StartVersion(t, judge, settings)
	tidemark.Process.Kill(t)
	const rejected = 1000
	server := kafka
	for i, next := range []*pair.Server{tidemark, kafka} {
		// The topic takes one letter at a time, so that the kill is likely to come in between. The second group is in that
		// state for certain.
		busy, owing := connect(t, server.Addr, fmt.Sprint("busy", i)), connect(t, server.Addr, fmt.Sprint("owing", i))
		owing.run(prepared + "produce a:1 b:2 c:3\nstore 0-1:archiving:1")
		busy.run(prepared + "config dlq.$ max.message.bytes=400\nproduce" + strings.Repeat(" k:v", rejected) +
			fmt.Sprintf("\nfetch\nproduce last:v\nack 0-%d:reject", rejected-1))
		server.Process.Kill(t)
		server = next.Restart(t, server.Dir)
		busy, owing = connect(t, server.Addr, busy.name), connect(t, server.Addr, owing.name)
		t.Logf("%s finds %d of %d letters owed", server.Name, busy.history().owed(), rejected)
		busy.wantLetters(rejected)
		owing.wantLetters(2)
		if n := len(owing.read("dlq."+owing.name, 0)); n != 2 {
			t.Errorf("%s wrote %d letters for 2 records", server.Name, n)
		}
	}
	compareDumps(t, server.Dir)
}

// compareDumps requires that both kafka-dump-log read the states that both brokers have stored.
func compareDumps(t *testing.T, dir string) {
	args := []string{"--share-group-state-decoder", "--files", dir + "/__share_group_state-0/00000000000000000000.log"}
	theirs := oracle.Get(t, judge).MustTool(t, "kafka-dump-log", args...)
	ours := proc.Run(t, "", proc.Tidemark(t), append([]string{"kafka-dump-log"}, args...)...)
	if !strings.Contains(theirs, `"deliveryState":3`) || ours.Stdout != theirs {
		t.Errorf("Kafka's dump ends with\n%s\nand Tidemark's with\n%s", proc.Tail(theirs, 3), proc.Tail(ours.Stdout, 3))
	}
}
