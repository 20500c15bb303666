package groups

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/clitest"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

// startTrimmedTopic returns the arguments for a broker with the topic "out". Each of its three partitions has one
// record for each hour from 00:00 to 09:00 of 2026-01-01, but the first four of partition 0 are deleted.
func startTrimmedTopic(t *testing.T) (*kadm.Client, string) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	must.Succeed(t, b.CreateTopic(t.Context(), "out", 3, map[string]string{"retention.ms": "-1"}))
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	t.Cleanup(client.Close)
	var records []*kgo.Record
	for hour := range 10 {
		for p := range int32(3) {
			records = append(records,
				&kgo.Record{Topic: "out", Partition: p, Timestamp: time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC)})
		}
	}
	must.Succeed(t, client.ProduceSync(t.Context(), records...).FirstErr())
	admin := kadm.NewClient(client)
	must.Succeed(t, must.Value(admin.DeleteRecords(t.Context(), offsetsOfOut(4))).Error())
	return admin, "--dry-run --bootstrap-server " + b.Addr()
}

const newGroupHint = "tidemark: there is no consumer group g yet, so the reset creates it\n"

func offsetsOfOut(byPartition ...int64) (offsets kadm.Offsets) {
	for p, offset := range byPartition {
		offsets.AddOffset("out", int32(p), offset, -1)
	}
	return offsets
}

func TestResetExplainsADeletedStart(t *testing.T) {
	_, server := startTrimmedTopic(t)
	const want = "from out-0; the oldest remaining record of out-0 is from 2026-01-01T04:00:00.000Z"
	reset, at := server+" --group g --reset-offsets --topic out", " --to-datetime 2026-01-01T02:00:00.000Z"
	clitest.ExpectCombined(t, Tool, reset+at, 0, want)
	clitest.ExpectCombined(t, ShareTool, reset+at, 0, want)
	clitest.ExpectCombined(t, StreamsResetTool, server+" --application-id g --input-topics out"+at, 0, want)
	clitest.Expect(t, Tool, reset+at, 0, "g out 0 4")

	var stderr strings.Builder
	env := &cli.Env{Stdout: t.Output(), Stderr: &stderr, Now: time.Now}
	status := Tool.Run(t.Context(), env, strings.Fields(reset+" --to-datetime 2026-01-01T04:30:00.000Z"))
	if status != 0 || stderr.String() != newGroupHint {
		t.Errorf("status %d: %s", status, &stderr)
	}
}

func TestPreviewCountsReplayedAndSkippedRecords(t *testing.T) {
	admin, server := startTrimmedTopic(t)
	must.Succeed(t, admin.CommitAllOffsets(t.Context(), "g", offsetsOfOut(1, 9)))
	const want = "the group g replays up to 3 records of out-1, and skips up to 2 records of out-0; it has no offset to " +
		"compare with in out-2"
	reset := server + " --group g --reset-offsets --topic out"
	for _, to := range []string{" --to-offset 6", " --to-datetime 2026-01-01T06:00:00.000Z"} {
		clitest.ExpectCombined(t, Tool, reset+to, 0, want)
		clitest.ExpectCombined(t, StreamsResetTool, server+" --application-id g --input-topics out"+to, 0, want)
	}
	clitest.ExpectCombined(t, Tool, reset+":1 --shift-by 0", 0, "replays no records, and skips no records")
}
