package tools

import (
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

var metadataEpoch = regexp.MustCompile(`Epoch: \d+`)

// withRangesOf44 gives the output of Kafka 4.3.1 the ranges that Tidemark declares.
func withRangesOf44(r proc.Result) proc.Result {
	r.Stdout = regexp.MustCompile(`(share\.version .*SupportedMaxVersion:) 1`).ReplaceAllString(r.Stdout, "$1 2")
	r.Stdout = strings.NewReplacer("SupportedMaxVersion: 4.3-IV0", "SupportedMaxVersion: 4.4-IV2",
		"only supports versions 7-30", "only supports versions 7-33").Replace(r.Stdout)
	return r
}

// These commands change the whole node, so each tool runs only against its own broker.
func TestReassignAndFeaturesTools(t *testing.T) {
	c := newComparison(t, nil)
	c.setupTool = tidemarkTool
	c.mask = func(_ command, tool tool, r proc.Result) output {
		if tool.java {
			r = withRangesOf44(r)
		}
		return newOutput(r, commonLines).replace(metadataEpoch, "")
	}
	c.kafka.Settings["replica.fetch.max.bytes"], c.kafka.Settings["replica.fetch.backoff.ms"] = "1000", "50"
	for _, b := range c.brokers() {
		b.Settings["log.dirs"] = b.data + "/a," + b.data + "/b"
		c.setUp(b, "kafka-storage format -t %s -r 3.7 -c FILE:log.dirs=DATA/a,DATA/b", oracle.ClusterID)
		b.Start(t)
	}
	var file string
	for _, line := range append(readScript(t, "reassign.tsv"), readScript(t, "features.tsv")...) {
		line, text, found := strings.Cut(line, "\t")
		if found {
			file = "FILE:" + text
		}
		c.runLines("native " + strings.NewReplacer("PLAN", "--reassignment-json-file "+file,
			"TOPICS", "--topics-to-move-json-file "+file).Replace(line))
	}
	c.tidemark.Stop(t) // the broker is unregistered by now, and must still stop cleanly
}
