package tools

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/config"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/recording"
)

// startToolbox starts the comparison for toolbox.tsv and queues.tsv.
func startToolbox(t *testing.T, settings map[string]string) *comparison {
	settings["authorizer.class.name"], settings["super.users"] = config.StandardAuthorizer, "User:ANONYMOUS"
	settings["offsets.retention.check.interval.ms"] = "86400000" // a check deletes empty groups without offsets
	c := startComparison(t, settings)
	c.setupTool = tidemarkTool
	// Some of Kafka's tools have races. In these scripts, a line without MINE makes no change that it cannot repeat.
	c.repeatable = func(cmd command) bool { return !cmd.usesMine() || cmd.readOnly() }
	return c
}

// TestToolbox covers the less common tools, and then the metadata shell on the files that both brokers have written.
func TestToolbox(t *testing.T) {
	c := startToolbox(t, map[string]string{"metadata.log.max.record.bytes.between.snapshots": "3000",
		"group.consumer.heartbeat.interval.ms": "200", "group.consumer.min.heartbeat.interval.ms": "200"})
	c.mask = maskWith(toolboxLines)
	c.directives = map[string]func(*broker, []string){"members": c.joinGroups}
	c.runScript("toolbox.tsv")
	for _, b := range c.brokers() {
		eventually.True(t, "a snapshot of the metadata", func() bool {
			return len(must.Value(filepath.Glob(filepath.Join(b.data, brokerFiles["SNAPSHOT"])))) > 0
		})
		b.Stop(t) // Kafka's shell needs the lock of the log directory
	}
	if recording.Live {
		c.java = c.java.Shell(t)
	}
	c.runScript("metadata_shell.tsv")
}

// joinGroups starts a member in each group. A classic one sends too few heartbeats to notice that a tool removes it.
func (c *comparison) joinGroups(b *broker, groups []string) {
	for _, group := range groups {
		options := []kgo.Opt{kgo.Balancers(kgo.RangeBalancer()), kgo.SessionTimeout(30 * time.Minute),
			kgo.HeartbeatInterval(20 * time.Minute)}
		if strings.Contains(group, "newer") {
			options = []kgo.Opt{kgo.ServerSideBalancer()}
		} else if strings.Contains(group, "static") {
			options = append(options, kgo.InstanceID("instance"))
		}
		startMember(c.t, b.Addr, group, options...)
		c.setUp(b, "kafka-consumer-groups ADDR --describe --group %s => demo-b", group)
	}
}

var (
	// toolboxMasks matches times, measurements, random ids, the harness's names and the secrets that Kafka shows. The
	// groups are kept.
	toolboxMasks = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}|fresh\d+|` +
		`(config for |TopicId: )\S{22}|` +
		`(^0\t|latency: |th = |"timestamp":|"avg_throughput":)[\d.E]+|((?:memberId|salt|storedKey|serverKey)=)[^,]+`)
	// toolboxNoise matches stack frames, our advice, and lines that depend on timing or on Kafka's libraries.
	toolboxNoise = regexp.MustCompile(frameOrAdvice.String() + `|max lag is [1-9]|Ignoring control record|` +
		`org\.jline|dumb terminal|Not updating high watermark`)
)

// toolboxLines returns what must be equal of an output. Unlike [commonLines], it keeps the help.
func toolboxLines(text string) (lines []string) {
	sends := 0
	for line := range strings.Lines(text) {
		line = toolboxMasks.ReplaceAllString(line, "$1$2${3}0")
		if toolboxNoise.MatchString(line) || strings.Contains(line, "max lag") && slices.Contains(lines, line) {
			continue
		}
		var event map[string]any
		if json.Unmarshal([]byte(line), &event) == nil { // Java's reflection gives the fields in any order
			line = fmt.Sprintf("%#v", event)
		}
		lines = append(lines, line)
		if event["name"] == "producer_send_success" { // partitions answer in any order
			sends++
			slices.Sort(lines[len(lines)-sends:])
		}
	}
	return lines
}
