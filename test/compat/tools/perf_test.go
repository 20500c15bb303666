package tools

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/recording"
)

// TestPerfTools compares the performance tools, apart from the numbers that they print.
func TestPerfTools(t *testing.T) {
	c := startComparison(t, nil)
	c.mask = maskWith(perfLines)
	c.writeFile("payloads", "\none, two\n\nthree\n")
	c.runScript("perf.tsv")
	c.comparePayloads()
	c.compareMetrics()
}

func perfLines(text string) (lines []string) {
	for _, line := range commonLines(text) {
		if !strings.Contains(line, "Got error produce response") { // a transaction waits for the previous one
			lines = append(lines, strings.Join(strings.Fields(number.ReplaceAllString(line, "N")), " "))
		}
	}
	return lines
}

// comparePayloads checks that both tools generate the same records.
func (c *comparison) comparePayloads() {
	for i, option := range []string{"--record-size 33", "--payload-monotonic"} {
		topic := fmt.Sprintf(" ADDR --topic MINE-%d ", i)
		produce := parse("kafka-producer-perf-test" + topic + "--num-records 50 --throughput -1 " + option)
		consume := parse("kafka-console-consumer" + topic + "--from-beginning --max-messages 50")
		records := func(tool tool) string {
			c.mustRun(parse("kafka-topics"+topic+"--create"), tool, c.tidemark)
			c.mustRun(produce, tool, c.tidemark)
			return c.mustRun(consume, tool, c.tidemark).Stdout
		}
		want := recording.Value(c.t, c.recording, produce.String(), func() string { return records(kafkaTool) })
		if d := cmp.Diff(want, records(tidemarkTool)); d != "" || want == "" {
			c.t.Errorf("%s: records (-Kafka's tool +Tidemark's tool):\n%s", option, d)
		}
	}
}

// compareMetrics checks that every metric that Tidemark's tools print is one of Kafka's, in Kafka's format.
func (c *comparison) compareMetrics() {
	for _, line := range []string{
		"kafka-producer-perf-test --throughput -1 --record-size 10 --reporting-interval 180000",
		"kafka-consumer-perf-test --timeout 180000",
	} {
		cmd := parse(line + " ADDR --topic t --num-records 20 --print-metrics")
		theirs, ours := c.reference(cmd).Out, c.output(cmd, tidemarkTool, c.tidemark).Out
		if len(ours) < 10 {
			c.t.Errorf("%s: only %q", line, ours)
		}
		for _, one := range ours {
			// Kafka records a latency after the callbacks, so its tool may still print NaN.
			if !slices.Contains(theirs, one) && !slices.Contains(theirs, strings.TrimSuffix(one, ".N")) {
				c.t.Errorf("%s: Kafka's tool does not print %q", line, one)
			}
		}
	}
}
