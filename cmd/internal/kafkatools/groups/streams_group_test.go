package groups

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/tidemarktest"
)

// Kafka's tool deletes the topic after it has rejected the reset, and fails for a topology without internal topics.
func TestRejectedStreamsResetKeepsTopics(t *testing.T) {
	addr := tidemarktest.Start(t, tidemarktest.Options{}).Addr()
	clitest.Produce(t, addr, "t", "a")
	clitest.Produce(t, addr, "app-changelog", "a")
	line := "--bootstrap-server " + addr + " --group app "
	clitest.Expect(t, StreamsTool, line+"--describe", 1, "not found") // and the coordinator is ready
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	none := []kmsg.TaskIDs{}
	topology := &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"t"}}}}
	for _, request := range []*kmsg.StreamsGroupHeartbeatRequest{
		{Group: "app", MemberID: "m", RebalanceTimeoutMillis: 60_000, ProcessID: new("p"), Topology: topology,
			ActiveTasks: none, StandbyTasks: none, WarmupTasks: none},
		{Group: "app", MemberID: "m", MemberEpoch: -1},
	} {
		if r, err := request.RequestWith(t.Context(), client.SeedBrokers()[0]); err != nil || r.ErrorCode != 0 {
			t.Fatalf("%+v, %v", r, err)
		}
	}
	reset := line + "--reset-offsets --to-earliest --execute "
	const deletion = " --delete-internal-topic app-changelog"
	clitest.Expect(t, StreamsTool, reset+"--input-topic t"+deletion, 1, "not part of the group")
	clitest.Expect(t, Tool, "--bootstrap-server "+addr+" --group other --reset-offsets --to-latest --dry-run "+
		"--topic app-changelog", 0, "app-changelog 0 1")
	clitest.Expect(t, StreamsTool, reset+"--all-input-topics --delete-all-internal-topics", 0, "NEW-OFFSET")
}
