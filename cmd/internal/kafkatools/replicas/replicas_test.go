package replicas

import (
	"fmt"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/clitest"
	"tidemark/record"
	"tidemark/tidemarktest"
)

// batches makes a batch of each word, with a record for each letter.
func batches(t *testing.T, words string) (all []byte) {
	options := record.DefaultBuilderOptions()
	for word := range strings.FieldsSeq(words) {
		b := record.NewBuilder(options)
		for _, letter := range []byte(word) {
			if err := b.Append(0, nil, []byte{letter}, nil); err != nil {
				t.Fatal(err)
			}
		}
		all = append(all, b.Bytes()...)
		options.BaseOffset += int64(len(word))
	}
	return all
}

func TestCompare(t *testing.T) {
	leader := batches(t, "ab c d")
	for name, c := range map[string]struct {
		follower           []byte
		highWatermark, lag int64
		fatal              bool
		report             string
	}{
		"equal":          {leader, 4, 0, false, ""},
		"not committed":  {leader, 2, 2, false, ""},
		"cut by a fetch": {leader[:len(leader)-1], 4, 1, false, ""},
		"down":           {nil, -1, 4, false, ""},
		"other value":    {batches(t, "ab x d"), 4, 0, false, "partition t-0 has unmatched checksum at offset 2; replica 1"},
		"other offsets":  {batches(t, "ab cd"), 4, 2, true, "replica 1's offset 2 doesn't match replica 2's offset 3"},
		"damaged":        {make([]byte, 100), 4, 4, true, "Error in processing replica 2 in partition t-0 at offset 0"},
	} {
		p := partition{Partition: cli.Partition{Topic: "t"}, replicas: []replica{
			{broker: 1, highWatermark: 4, batches: leader}, {broker: 2, highWatermark: c.highWatermark, batches: c.follower}}}
		report := ""
		ok := p.compare(func(format string, args ...any) { report += fmt.Sprintf(format, args...) })
		if ok == c.fatal || p.lag() != c.lag || !strings.Contains(report, c.report) || c.report == "" && report != "" {
			t.Errorf("%s: goes on %v, lag %d, report %q", name, ok, p.lag(), report)
		}
	}
}

func TestStartsAtTheEndIfAllRecordsAreOlder(t *testing.T) {
	addr := tidemarktest.Start(t, tidemarktest.Options{}).Addr()
	clitest.Produce(t, addr, "t", "a", "b")
	tool := clitest.Start(t, Tool, "--time 9000000000000 --max-wait-ms 1 --report-interval-ms 0 --broker-list "+addr)
	tool.Await("max lag is 0 for partition t-0 at offset 2 among 1 partitions")
	clitest.Produce(t, addr, "t", "c")
	tool.Await("at offset 3")
}
