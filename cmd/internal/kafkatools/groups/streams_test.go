package groups

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/tidemarktest"
)

func TestStreamsPlans(t *testing.T) {
	addr := tidemarktest.Start(t, tidemarktest.Options{}).Addr()
	clitest.Produce(t, addr, "t", "a", "b")
	file := filepath.Join(t.TempDir(), "plan.csv")
	expect := func(plan string, status int, want string) {
		if err := os.WriteFile(file, []byte(plan), 0o600); err != nil {
			t.Fatal(err)
		}
		clitest.ExpectCombined(t, StreamsResetTool,
			"--application-id app --input-topics t --bootstrap-server "+addr+" --from-file "+file, status, want)
	}
	for _, plan := range []string{"t,0,1", "\ufefft,0,1\r\n", "\n\nt, 0, 1 \r", `"t","0","1",`,
		"\xff\xfet\x00,\x000\x00,\x001\x00"} {
		expect(plan, 0, "Topic: t Partition: 0 Offset: 1")
	}
	expect("t,0,1\nt;0;1", 1, "line 2: separate the columns with commas")
	expect("t,1,1", 1, "has no offset for t-0")
	expect("t,0,1\nu,0,1", 1, "line 2: --input-topics does not select u-0")
	clitest.Expect(t, AllTypesTool, "--list --bootstrap-server "+addr, 0, "PROTOCOL app Classic")
}

func TestStreamsDryRunChangesNothing(t *testing.T) {
	addr := tidemarktest.Start(t, tidemarktest.Options{}).Addr()
	clitest.Produce(t, addr, "app-x-changelog", "a")
	member, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumerGroup("app"), kgo.ConsumeTopics("app-x-changelog"),
		kgo.Balancers(kgo.RangeBalancer()), kgo.DisableAutoCommit(), kgo.SessionTimeout(30*time.Minute),
		kgo.HeartbeatInterval(20*time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	member.PollFetches(t.Context())
	line := "--application-id app --bootstrap-server " + addr
	clitest.Expect(t, StreamsResetTool, line+" --force --dry-run", 0, "Force deleting")
	clitest.ExpectCombined(t, StreamsResetTool, line, 1, "is still active")
	clitest.Expect(t, StreamsResetTool, line+" --force", 0, "topics [app-x-changelog]")
	clitest.Expect(t, StreamsResetTool, line, 0, "topics []")
}
