package tools

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/proc"
)

// unusedWarning is a deliberate difference from Kafka: Tidemark's consumer names the settings that it ignores.
const unusedWarning = "[TIME] WARN [Consumer clientId=console-consumer, groupId=console-consumer-N] These settings " +
	"have no effect in this tool: a.b (tidemark)"

var createTime = regexp.MustCompile(`CreateTime:\d{13}`)

// TestBasicTools covers the tools for topics, offsets and configs, and the console producer and consumer.
func TestBasicTools(t *testing.T) {
	c := startComparison(t, map[string]string{"tidemark.api.versions": "kafka"})
	c.mask = func(cmd command, tool tool, r proc.Result) output {
		o := newOutput(r, commonLines)
		if tool.java && strings.Contains(cmd.text, "--consumer-property a.b=c --consumer.config") {
			o.Err = slices.Insert(o.Err, 0, unusedWarning)
		}
		return o
	}
	c.maskBrokers = func(cmd command, o output) output {
		if cmd.has("--entity-type") { // the entities are in the order of the broker's hash table
			return o.sorted()
		}
		return o.replace(createTime, "CreateTime:N")
	}
	c.writeFile("short.properties", "default.api.timeout.ms=2500\nrequest.timeout.ms=2000\n")
	c.writeFile("topic.properties", "segment.ms=100000\nretention.bytes = 5000\n")
	c.writeFile("long.properties", "client.id=c\nrequest.timeout.ms=90000\n")
	c.writeFile("unit.properties", "request.timeout.ms=5s\n")
	c.runScript("lines.tsv")
	c.runScript("settings.tsv")
}
