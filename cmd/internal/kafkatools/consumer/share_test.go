package consumer

import (
	"io"
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/clitest"
	"tidemark/cmd/internal/kafkatools/groups"
	"tidemark/tidemarktest"
)

// startQueue starts a broker with three records in topic t, and share group g at the first. It returns the options
// that name the broker and the topic.
func startQueue(t *testing.T) string {
	t.Parallel()
	addr := tidemarktest.Start(t, tidemarktest.Options{Config: map[string]string{
		"share.coordinator.state.topic.num.partitions": "1", "offsets.topic.num.partitions": "1"}}).Addr()
	clitest.Produce(t, addr, "t", "a", "b", "c")
	line := "--bootstrap-server " + addr + " --topic t"
	clitest.Expect(t, groups.ShareTool, line+" --group g --reset-offsets --to-earliest --execute", 0, "g t 0 0")
	return line
}

// expectLag checks how many records the group has not finished.
func expectLag(t *testing.T, line, lag string) {
	t.Helper()
	var out strings.Builder
	groups.ShareTool.Run(t.Context(), &cli.Env{Stdout: &out, Stderr: t.Output(), Now: time.Now},
		strings.Fields(strings.Replace(line, "--topic t", "--describe --group g", 1)))
	if !strings.HasSuffix(out.String(), " "+lag+"\n") {
		t.Errorf("want the lag %s:%s", lag, &out)
	}
}

func TestShareConsumerAcknowledgesOnlyWhatTheOutputTook(t *testing.T) {
	line := startQueue(t)
	reader, closed := io.Pipe()
	reader.Close()
	env := &cli.Env{Stdout: closed, Stderr: t.Output(), Now: time.Now}
	if status := ShareConsoleTool.Run(t.Context(), env, strings.Fields(line+" --group g --max-messages 3")); status != 0 {
		t.Errorf("status %d", status)
	}
	expectLag(t, line, "3")
	clitest.Expect(t, ShareConsoleTool, line+" --group g --max-messages 1 --formatter-property print.delivery=true", 0,
		"Delivery:2 a")
	expectLag(t, line, "2")
}

func TestShareConsumersNameMistakes(t *testing.T) {
	line := startQueue(t)
	clitest.Expect(t, groups.Tool, line+" --group plain --reset-offsets --to-earliest --execute", 0, "plain t 0 0")
	const foreign = "Group plain is not a share group."
	clitest.ExpectCombined(t, ShareConsoleTool, line+" --group plain", 0, foreign)
	clitest.ExpectCombined(t, ShareVerifiableTool, line+" --group-id plain", 0, foreign)
	clitest.ExpectCombined(t, SharePerfTool, line+" --group plain --num-records 1 --timeout 600000", 1, foreign)
	clitest.ExpectCombined(t, SharePerfTool, line+" --num-records 1 --threads 0", 1, "between 1 and 1000")
	clitest.ExpectCombined(t, ShareConsoleTool, line+" --group g --command-property auto.offset.reset=earliest", 1,
		"kafka-configs --bootstrap-server "+strings.Fields(line)[1]+
			" --alter --group g --add-config share.auto.offset.reset=earliest")
	clitest.ExpectCombined(t, ShareConsoleTool, line+" --max-messages 0 --command-property max.poll.interval.ms=9000", 0,
		"no effect in this tool: max.poll.interval.ms")
}

func TestSharePerfAddsUpItsThreads(t *testing.T) {
	line := startQueue(t)
	clitest.Expect(t, SharePerfTool, line+" --group g --num-records 3 --threads 2 --timeout 600000 --print-metrics", 0,
		"consumer-share-fetch-manager-metrics:records-consumed-total:{client-id=perf-share-consumer-client-2}")
	expectLag(t, line, "0")
}

func TestShareVerifiableAcknowledgesWithoutWaiting(t *testing.T) {
	for _, mode := range []string{"auto", "async"} {
		t.Run(mode, func(t *testing.T) {
			line := startQueue(t)
			clitest.Expect(t, ShareVerifiableTool, line+" --group-id g --max-messages 3 --acknowledgement-mode "+mode+
				" --offset-reset-strategy by_duration:PT1H", 0, `2]}],"success":true}`)
			expectLag(t, line, "0")
		})
	}
}
