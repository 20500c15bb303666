package clustercmd

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/placement"
	"tidemark/internal/kafka"
)

func TestInvalidCommandLines(t *testing.T) {
	for args, want := range map[string]string{
		"decommission":                                    "specify the broker",
		"rebalanse":                                       "unknown command",
		"rebalance --command-config missing":              "no such file",
		"rebalance --topic=":                              "needs the name",
		"rebalance --max-moves 0":                         "from 1 to 500",
		"rebalance --throttle 0":                          "or none",
		"set-replication-factor --topic a":                "specify the replication factor",
		"set-replication-factor 0 --topic a":              "positive number",
		"set-replication-factor 3":                        "either --topic or --all-topics",
		"set-replication-factor 3 --topic a --all-topics": "either --topic or --all-topics",

		"rebalance --topic " + strings.Repeat("a", 1<<15): "too long",
	} {
		c := Command(&cli.Env{})
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		c.SetArgs(strings.Fields(args + " --bootstrap-server="))
		if err := c.Execute(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
}

func TestRates(t *testing.T) {
	for text, want := range map[string]rate{"1000": 1000, "50MB": 50e6, "1.5 KiB/s": 1536, "2g": 2e9, "none": unlimited,
		"": 0, "-1": 0, "0.5": 0, "10Mbit": 0, "99999999999GB": 0} {
		var got rate
		if err := got.Set(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
}

func TestJournalSeparatesMalformedEntries(t *testing.T) {
	m := move{Topic: "a.b-1", Index: 7, From: []int32{4, 0}, To: []int32{0, 12}}
	j := journal{configs{}}
	for _, e := range []entry{entryOf(m), newEntry(moveEntry), newEntry(moveEntry, "a", "x", 1, 2),
		newEntry(moveEntry, "a", "07", 1, 2), newEntry(cordonEntry, "x"), newEntry("future", 1),
		newEntry(throttleEntry, "x"), newEntry(commandEntry, "rebalance;$(id)")} {
		j.configs[string(e)] = kmsg.DescribeConfigsResponseResourceConfig{}
	}
	if !cmp.Equal(j.moves(), []move{m}) || j.throttle() != 0 || j.command() != "" || len(j.entries(malformedEntry)) != 7 {
		t.Errorf("got moves %v, throttle %d and command %q", j.moves(), j.throttle(), j.command())
	}
}

func TestCancelNeedsAnOriginalReplicaInSync(t *testing.T) {
	m := move{Topic: "orders", From: []int32{1}, To: []int32{1, 2, 3}}
	v := &view{running: reassignments{idOf(m): m},
		partitions: map[partitionID]kmsg.MetadataResponseTopicPartition{idOf(m): {ISR: []int32{2}}}}
	if targets, unsafe := cancellations(v, []move{m}); len(targets) != 0 || len(unsafe) != 1 {
		t.Errorf("got %v and %v, want only an error", targets, unsafe)
	}
}

func TestOnlyUsableLogDirectoriesCount(t *testing.T) {
	usable := kmsg.DescribeLogDirsResponseDir{TotalBytes: 100, UsableBytes: 10}
	cordoned, failed := usable, usable
	cordoned.IsCordoned, failed.ErrorCode = true, 56
	var some, none broker
	some.setLogDirs([]kmsg.DescribeLogDirsResponseDir{usable, cordoned, usable})
	none.setLogDirs([]kmsg.DescribeLogDirsResponseDir{failed, cordoned})
	want := slices.Repeat([]placement.Volume{{TotalBytes: 100, UsableBytes: 10}}, 2)
	if !slices.Equal(some.volumes(), want) || some.Cordoned || !some.allLogsKnown ||
		none.volumes() != nil || !none.Cordoned || none.allLogsKnown {
		t.Errorf("got %+v and %+v", some, none)
	}
}

func TestTieredTopicNeedsTieredBroker(t *testing.T) {
	for _, enabled := range []string{"true", "false"} {
		s := &snapshot{configs: map[string]configs{"orders": {tieredTopicKey: {Value: new("true")}}},
			brokers: []*broker{{configs: configs{tieredStorageKey: {Value: &enabled}}}}}
		err := checkMoves([]move{{Topic: "orders", From: []int32{1}, To: []int32{0}}}, s)
		if (err == nil) != (enabled == "true") {
			t.Errorf("%s=%s: %v", tieredStorageKey, enabled, err)
		}
	}
}

func TestStepsForADynamicVoter(t *testing.T) {
	r := &runner{options: &options{operation: operation{brokers: []int32{1}}, clientConfig: "admin.properties"}}
	brokers := []*broker{{Broker: placement.Broker{ID: 1, Alive: true}, address: "one:9092"},
		{Broker: placement.Broker{ID: 2, Alive: true}, address: "two:9092", features: map[string]int16{"kraft.version": 1}}}
	const flags = " --bootstrap-server two:9092 --command-config admin.properties "
	want := []step{
		{"Node 1 is a voter. Remove it from the quorum", "tidemark kafka-metadata-quorum" + flags +
			"remove-controller --controller-id 1 --controller-directory-id AQAAAAAAAAAAAAAAAAAAAA"},
		{"Stop broker 1", ""},
		{"Unregister broker 1", "tidemark kafka-cluster unregister" + flags + "--id 1"},
	}
	if diff := cmp.Diff(want, r.remainingSteps(brokers, map[int32]kafka.UUID{1: {1}, 2: {}, 3: {}, 4: {}})); diff != "" {
		t.Error(diff)
	}
}

func TestCordonComesFromTheConfigBeforeKafka43(t *testing.T) {
	for cordon, usable := range map[string]int{"": 2, "/a/": 1, "/a, /b": 0, "*": 0} {
		b := &broker{configs: configs{cordonKey: {Value: &cordon}}, features: map[string]int16{"metadata.version": 29}}
		b.setLogDirs([]kmsg.DescribeLogDirsResponseDir{{Dir: "/a"}, {Dir: "/b"}})
		if len(b.candidates()) != usable || b.Cordoned != (usable == 0) {
			t.Errorf("%q: %d usable directories, cordoned: %t", cordon, len(b.candidates()), b.Cordoned)
		}
	}
}
