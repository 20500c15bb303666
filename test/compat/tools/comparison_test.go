package tools

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/recording"
)

// tool is an implementation of the command line tools.
type tool struct {
	name string
	mine string // the value of MINE
	java bool
}

// The values of MINE have the same hash code in Java, so both tools print names in the same order. In a replay,
// Tidemark's tool also makes the changes of Kafka's, so that the broker has the same state as in the recorded run.
var (
	kafkaTool    = tool{"Kafka's tool", "mineAa", recording.Live}
	tidemarkTool = tool{"Tidemark's tool", "mineBB", false}
)

// broker is Kafka or Tidemark. In a replay, Kafka is never started.
type broker struct {
	*node.Node
	data       string // the value of DATA
	secondAddr string // the value of SECOND_HOST
}

// comparison runs commands with both tools against both brokers.
type comparison struct {
	t               *testing.T
	recording       *recording.Recording
	java            *oracle.Kafka // nil in a replay
	kafka, tidemark *broker
	dir             string // the value of DIR
	freshNames      int
	ownFiles        map[string]string // the texts of files in DIR that contain MINE, by name
	kafkaFiles      map[string]string // the paths of the copies of Kafka's files, by placeholder

	// mask removes what differs between two runs against the same broker.
	mask func(command, tool, proc.Result) output
	// maskBrokers removes what also differs between the two brokers.
	maskBrokers func(command, output) output
	// repeatable reports whether a command may run again while the outputs differ.
	repeatable func(command) bool
	setupTool  tool                                      // runs the lines with "once"
	directives map[string]func(b *broker, args []string) // lines that prepare a broker without a tool
}

// newComparison configures both brokers, but does not start them.
func newComparison(t *testing.T, settings map[string]string) *comparison {
	c := &comparison{t: t, recording: recording.Open(t), dir: t.TempDir(), kafkaFiles: map[string]string{},
		mask: maskWith(commonLines), maskBrokers: func(_ command, o output) output { return o },
		repeatable: command.readOnly, setupTool: kafkaTool}
	if recording.Live {
		c.java = oracle.Get(t, oracle.Version)
	} else {
		t.Parallel()
	}
	newBroker := func(name string, kind node.Kind) *broker {
		n := node.New(t, kind, node.Quick, settings)
		n.Name, n.LogLines = name, 10
		return &broker{Node: n, data: n.Dir(), secondAddr: n.NewAddr()}
	}
	c.kafka, c.tidemark = newBroker("Kafka", node.Kafka{}), newBroker("Tidemark", node.Binary{})
	return c
}

func startComparison(t *testing.T, settings map[string]string) *comparison {
	c := newComparison(t, settings)
	c.tidemark.Format(t) // with the same cluster ID as Kafka
	for _, b := range c.brokers() {
		b.Start(t)
	}
	return c
}

// brokers returns the brokers that really run.
func (c *comparison) brokers() []*broker {
	if recording.Live {
		return []*broker{c.kafka, c.tidemark}
	}
	return []*broker{c.tidemark}
}

// writeFile writes a file in DIR and returns its path.
func (c *comparison) writeFile(name, text string) string {
	path := filepath.Join(c.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		c.t.Fatal(err)
	}
	return path
}

func (c *comparison) runScript(name string) { c.runLines(readScript(c.t, name)...) }

func (c *comparison) runLines(lines ...string) {
	for _, line := range lines {
		switch cmd := parse(line); {
		case cmd.once || c.directives[cmd.args[0]] != nil:
			c.prepare(cmd)
		case recording.Live:
			recording.Value(c.t, c.recording, cmd.String(), func() output {
				return c.compare(cmd, func(cmd command) output { return c.output(cmd, kafkaTool, c.kafka) })
			})
		default:
			recorded := c.reference(cmd)
			c.compare(cmd, func(command) output { return recorded })
		}
	}
}

// reference returns the output of Kafka's tool against Kafka.
func (c *comparison) reference(cmd command) output {
	return recording.Value(c.t, c.recording, cmd.String(), func() output { return c.output(cmd, kafkaTool, c.kafka) })
}

func (c *comparison) prepare(cmd command) {
	names := []string{tidemarkTool.mine}
	if cmd.usesMine() {
		names = append(names, kafkaTool.mine)
	}
	tool := c.setupTool
	for _, b := range c.brokers() {
		for _, tool.mine = range names {
			if cmd.once {
				c.mustRun(cmd, tool, b)
			} else {
				c.directives[cmd.args[0]](b, c.expand(cmd, tool, b)[1:])
			}
		}
	}
}

// compare checks a command and returns its reference output. A broker acknowledges some changes before it applies
// them, so a repeatable command is polled until the outputs agree.
func (c *comparison) compare(cmd command, reference func(command) output) output {
	const maxPolls = 10
	for polls := 1; ; polls++ {
		want := reference(cmd)
		difference := c.difference(cmd, want)
		if difference == "" {
			return want
		}
		if polls == maxPolls || !c.repeatable(cmd) {
			c.t.Errorf("%s\n%s", cmd, difference)
			return want
		}
		if polls == 1 {
			c.t.Logf("polling %s\n%s", cmd, proc.Tail(difference, 10))
			cmd = cmd.withLongerTimeout()
		}
		time.Sleep(time.Duration(polls) * 200 * time.Millisecond)
	}
}

// difference runs the other three combinations of tool and broker, as far as they apply.
func (c *comparison) difference(cmd command, want output) (text string) {
	if cmd.rejects+cmd.accepts != "" {
		return c.deliberateDifference(cmd)
	}
	if cmd.fails {
		if want.Exit != 0 {
			return "Kafka's tool fails too: remove the prefix\n"
		}
		want.Exit = 1
	}
	if !cmd.connects() || recording.Live && !cmd.native {
		text = diff("Kafka's tool", "Tidemark's tool", want, c.output(cmd, tidemarkTool, c.kafka))
	}
	if !cmd.connects() && !cmd.readsBrokerFile() {
		return text
	}
	var theirs output
	if !cmd.native && (recording.Live || cmd.connects() && !cmd.readOnly()) {
		theirs = c.output(cmd, kafkaTool, c.tidemark)
	}
	if cmd.fails {
		theirs.Exit++
	}
	got := c.output(cmd, tidemarkTool, c.tidemark)
	if !cmd.native && recording.Live {
		text += diff("Kafka's tool against Tidemark", "Tidemark's tool", theirs, got)
	}
	return text + diff("Kafka", "Tidemark", c.acrossBrokers(cmd, want), c.acrossBrokers(cmd, got))
}

// deliberateDifference checks Tidemark's tool against the line's own expectation. Kafka's tool also runs against
// Tidemark, so that the resources of both tools stay alike on both brokers.
func (c *comparison) deliberateDifference(cmd command) (text string) {
	c.run(cmd, kafkaTool, c.tidemark)
	for _, b := range c.brokers() {
		text += c.expectation(cmd, b)
	}
	return text
}

// expectation runs a line with "rejects" or "accepts", and describes an unexpected result.
func (c *comparison) expectation(cmd command, b *broker) string {
	status, pattern := 0, regexp.MustCompile(cmd.rejects+cmd.accepts)
	if cmd.rejects != "" {
		status = 1
	}
	if r := c.run(cmd, tidemarkTool, b); r.Exit != status || !pattern.MatchString(r.Stdout+r.Stderr) {
		return fmt.Sprintf("against %s, want status %d and %q: %+v\n", b.Name, status, pattern, r)
	}
	return ""
}

// acrossBrokers returns the part of an output in which the two brokers must agree.
func (c *comparison) acrossBrokers(cmd command, o output) output {
	o = c.maskBrokers(cmd, o)
	switch {
	case cmd.each || cmd.readsBrokerFile():
		return output{Exit: o.Exit}
	case cmd.similar:
		return o.replace(randomID, "ID").replace(number, "N").replace(spaces, " ").sorted()
	}
	return o
}

func diff(wantName, gotName string, want, got output) string {
	if d := cmp.Diff(want, got); d != "" {
		return fmt.Sprintf("(-%s +%s):\n%.4000s\n", wantName, gotName, d)
	}
	return ""
}
