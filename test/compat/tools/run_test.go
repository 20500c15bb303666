package tools

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/recording"
)

// output runs a command and masks its result.
func (c *comparison) output(cmd command, tool tool, b *broker) output {
	r := c.run(cmd, tool, b)
	names := strings.NewReplacer(b.data, "DATA", c.dir, "DIR", kafkaTool.mine, "MINE", tidemarkTool.mine, "MINE")
	for _, text := range []*string{&r.Stdout, &r.Stderr} {
		*text = names.Replace(undoCommand.ReplaceAllString(*text, ""))
		if cmd.connects() {
			*text = b.withStandardPorts(*text)
		}
	}
	return c.mask(cmd, tool, r)
}

// withStandardPorts replaces the broker's random ports with 9092, 9093 and 9094.
func (b *broker) withStandardPorts(text string) string {
	for i, addr := range []string{b.Addr, b.ControllerAddr, b.secondAddr} {
		if _, port, _ := net.SplitHostPort(addr); strings.Contains(text, port) {
			text = regexp.MustCompile(`(127\.0\.0\.1[: ]+)`+port).ReplaceAllString(text, fmt.Sprint("${1}", 9092+i))
		}
	}
	return text
}

// setUp runs a line with Tidemark's tool, which must succeed.
func (c *comparison) setUp(b *broker, format string, args ...any) {
	c.mustRun(parse(fmt.Sprintf(format, args...)), tidemarkTool, b)
}

func (c *comparison) mustRun(cmd command, tool tool, b *broker) proc.Result {
	r := c.run(cmd, tool, b)
	if r.Exit != 0 {
		c.t.Fatalf("%s against %s: %+v", cmd, b.Name, r)
	}
	return r
}

// run runs a command until it prints what the line awaits, if anything.
func (c *comparison) run(cmd command, tool tool, b *broker) (r proc.Result) {
	eventually.NoError(c.t, func() error {
		if r = c.execute(cmd, tool, c.expand(cmd, tool, b)); !regexp.MustCompile(cmd.awaited).MatchString(r.Stdout) {
			return fmt.Errorf("%s against %s does not print %q: %+v", cmd, b.Name, cmd.awaited, r)
		}
		return nil
	})
	return r
}

func (c *comparison) execute(cmd command, tool tool, args []string) proc.Result {
	program := proc.Tidemark(c.t)
	if tool.java {
		switch {
		case cmd.readsBrokerFile() && cmd.has("-s"):
			args[0] = "loaded-metadata-shell"
		case args[0] == "kafka-server-start": // the script handles -daemon, and leaves the rest to this class
			args[0] = "kafka.Kafka"
		}
		if !cmd.own && cmd.until == "" {
			return c.java.ToolInput(c.t, cmd.stdin, args[0], args[1:]...)
		}
		if cmd.until == "" && cmd.stdin == "" {
			return c.java.OwnProcess(c.t, args[0], args[1:]...)
		}
		program, args = "java", c.java.JavaArgs(args[0], args[1:]...)
	}
	if cmd.until == "" {
		return proc.Run(c.t, cmd.stdin, program, args...)
	}
	p := proc.Start(c.t, "tool", program, args...)
	awaitOutput(c.t, p, cmd.until)
	status := p.Stop(c.t)
	return proc.Result{Stdout: p.Log(), Exit: status}
}

func awaitOutput(t *testing.T, p *proc.Process, text string) {
	eventually.NoError(t, func() error {
		if log := p.Log(); !strings.Contains(log, text) {
			return fmt.Errorf("no %q in:\n%s", text, log)
		}
		return nil
	})
}

// expand replaces the placeholders of a command.
func (c *comparison) expand(cmd command, tool tool, b *broker) (args []string) {
	if strings.Contains(cmd.text, "FRESH") || strings.Contains(cmd.text, "QUEUE:") {
		c.freshNames++
	}
	fresh := fmt.Sprintf("fresh%04d", c.freshNames)
	values := strings.NewReplacer("SECOND_HOST", b.secondAddr, "HOST", b.Addr, "CONTROLLER", b.ControllerAddr,
		"DATA", b.data, "DIR", c.dir, "MINE", tool.mine, "FRESH", fresh)
	for name, text := range c.ownFiles {
		c.writeFile(name, values.Replace(text))
	}
	for _, arg := range cmd.args {
		value := values.Replace(arg)
		if text, ok := strings.CutPrefix(value, "FILE:"); ok {
			value = c.writeFile("file", escapes.Replace(text))
		} else if partitions, ok := strings.CutPrefix(arg, "FRESH-"); ok {
			c.setUp(b, "kafka-topics ADDR --create --topic %s --partitions %s", value, partitions)
			c.setUp(b, "kafka-get-offsets ADDR --topic %s => :0:0", value)
		} else if topic, ok := strings.CutPrefix(arg, "QUEUE:"); ok {
			value = fresh
			c.setUp(b, "kafka-share-groups ADDR --reset-offsets --group %s --topic %s --to-earliest --execute => NEW-OFFSET",
				value, topic)
		} else if brokerFiles[arg] != "" {
			value = c.brokerFile(b, arg)
		}
		args = append(args, value)
	}
	return args
}

var brokerFiles = map[string]string{
	"SEGMENT":  "__cluster_metadata-0/00000000000000000000.log",
	"SNAPSHOT": "__cluster_metadata-0/*.checkpoint",
	"STATE":    "__share_group_state-0/00000000000000000000.log",
}

// brokerFile returns the path of a file that a broker has written. Kafka's files are part of the recording, so that
// in a replay Tidemark's tool reads the same bytes as Kafka's tool did.
func (c *comparison) brokerFile(b *broker, placeholder string) string {
	latest := func() string {
		paths, err := filepath.Glob(filepath.Join(b.data, brokerFiles[placeholder]))
		if len(paths) == 0 {
			c.t.Fatalf("%s has not written %s (%v)", b.Name, brokerFiles[placeholder], err)
		}
		return slices.Max(paths)
	}
	if b == c.tidemark {
		return latest()
	}
	if c.kafkaFiles[placeholder] == "" {
		type file struct {
			Name string
			Data []byte
		}
		f := recording.Value(c.t, c.recording, placeholder, func() file {
			path := latest()
			data, err := os.ReadFile(path)
			if err != nil {
				c.t.Fatal(err)
			}
			return file{strings.TrimPrefix(path, b.data), data}
		})
		c.kafkaFiles[placeholder] = c.writeFile(f.Name, string(f.Data))
	}
	return c.kafkaFiles[placeholder]
}
