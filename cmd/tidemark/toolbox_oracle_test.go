//go:build oracle

package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/pair"
	"tidemark/test/harness/proc"
)

// toolbox runs the lines of toolbox.tsv, queues.tsv and metadata_shell.tsv. The first file explains their form.
type toolbox struct {
	t       *testing.T
	kafka   *oracle.Kafka
	servers []*pair.Server
	dir     string
	runs    int
	file    string // that is being played
}

// The values of MINE. They have the same hash in Java, so both tools print names in the same order.
const kafkasName, ourName = "mineAa", "mineBB"

func TestToolbox(t *testing.T) {
	kafka, tidemark := pair.Start(t, queueSettings(map[string]string{
		"metadata.log.max.record.bytes.between.snapshots": "3000",

		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
		"group.consumer.heartbeat.interval.ms": "200", "group.consumer.min.heartbeat.interval.ms": "200"}))
	b := &toolbox{t: t, kafka: oracle.Get(t, oracle.Version), servers: []*pair.Server{kafka, tidemark}, dir: t.TempDir()}
	t.Run("clients", func(t *testing.T) { b.play(t, "toolbox.tsv") })
	t.Run("queues", func(t *testing.T) { b.play(t, "queues.tsv") })
	for _, s := range b.servers {
		s.Process.Stop(t) // Kafka's shell needs the lock of the log directory
	}
	b.kafka = b.kafka.Shell(t)
	t.Run("shell", func(t *testing.T) { b.play(t, "metadata_shell.tsv") })
}

func (b *toolbox) play(t *testing.T, file string) {
	b.t, b.file = t, file
	for _, line := range script(t, file, "HOST") {
		command, stdin := line[0], line[1]
		args, err := splitWords(command)
		if err != nil {
			t.Fatal(err)
		}
		switch {
		case slices.Contains([]string{"once", "await", "members", "sharer", "streamers"}, args[0]):
			b.prepare(args, stdin)
		case args[0] == "each":
			for _, s := range b.servers {
				b.compare(args[1:], stdin, s)
			}
		case strings.Contains(command, "HOST"):
			b.compare(args, stdin, b.servers...)
		case readsMetadata(args):
			for _, s := range b.servers {
				b.compare(args, stdin, s)
			}
		default:
			b.compare(args, stdin, b.servers[0])
		}
	}
}

func readsMetadata(args []string) bool {
	return slices.Contains(args, "SEGMENT") || slices.Contains(args, "SNAPSHOT")
}

func usesMine(args []string) bool { return strings.Contains(strings.Join(args, " "), "MINE") }

func (b *toolbox) prepare(args []string, stdin string) {
	names := []string{ourName}
	if usesMine(args) {
		names = append(names, kafkasName)
	}
	for _, s := range b.servers {
		for _, name := range names {
			switch filled := b.fill(args[1:], s, name); args[0] {
			case "once":
				b.must(stdin, filled...)
			case "await":
				b.await(filled[0], filled[1:]...)
			case "sharer":
				b.joinShare(s, filled[0], filled[1], filled[2:])
			case "streamers":
				b.joinStreams(s, filled[0], filled[1:])
			default:
				for _, group := range filled {
					b.join(s, group)
				}
			}
		}
	}
}

func (b *toolbox) must(stdin string, args ...string) {
	if out, errs, status := call(b.t, stdin, args...); status != 0 {
		b.t.Fatalf("%q: %s%s", args, out, errs)
	}
}

// await runs a command line until it prints a text.
func (b *toolbox) await(text string, args ...string) {
	awaitText(b.t, text, func() string { return ourTool(b.t, args...).Stdout })
}

func awaitText(t *testing.T, text string, output func() string) {
	eventually.NoError(t, func() error {
		if !strings.Contains(output(), text) {
			return fmt.Errorf("no %q in:\n%s", text, output())
		}
		return nil
	})
}

// join starts a member. A classic one sends too few heartbeats to notice that a tool has removed it.
func (b *toolbox) join(s *pair.Server, group string) {
	options := []kgo.Opt{kgo.Balancers(kgo.RangeBalancer()), kgo.SessionTimeout(30 * time.Minute),
		kgo.HeartbeatInterval(20 * time.Minute)}
	if strings.Contains(group, "newer") {
		options = []kgo.Opt{kgo.ServerSideBalancer()}
	} else if strings.Contains(group, "static") {
		options = append(options, kgo.InstanceID("instance"))
	}
	startMember(b.t, s.Addr, group, options...)
	b.await("demo-b", "kafka-consumer-groups", "--bootstrap-server", s.Addr, "--describe", "--group", group)
}

// compare holds all runs of a line against that of Kafka's tool at the first server. Kafka applies changes with a
// delay, and some of its tools have races, so a line is tried again unless that would repeat a change.
func (b *toolbox) compare(args []string, stdin string, servers ...*pair.Server) {
	repeatable := !usesMine(args) || onlyReads(args) || slices.Contains(args, "--dry-run")
	for tries := 1; ; tries++ {
		var want shown
		difference := ""
		for i, s := range servers {
			theirs, ours := b.run(args, stdin, s, kafkasName), b.run(args, stdin, s, ourName)
			if i == 0 {
				want = theirs
			}
			for tool, got := range map[string]shown{"Kafka's tool": theirs, "our tool": ours} {
				if d := cmp.Diff(want, got); d != "" && difference == "" {
					difference = fmt.Sprintf("(-Kafka's tool at %s +%s at %s)\n%s", servers[0].Name, tool, s.Name, d)
				}
			}
		}
		if difference == "" {
			return
		}
		if !repeatable || tries == maxTries {
			b.t.Errorf("%q %s", args, firstLines(difference, 40))
			return
		}
		b.t.Logf("%q is tried again %s", args, firstLines(difference, 10))
		time.Sleep(time.Duration(tries) * 100 * time.Millisecond)
	}
}

// fill replaces the placeholders of a line.
func (b *toolbox) fill(args []string, s *pair.Server, name string) (filled []string) {
	const firstSegment = "00000000000000000000.log"
	b.runs++
	folder := filepath.Join(s.Dir, "__cluster_metadata-0")
	names := strings.NewReplacer("HOST", s.Addr, "MINE", name, "FRESH", fmt.Sprint("fresh", b.runs),
		"SEGMENT", filepath.Join(folder, firstSegment),
		"STATE", filepath.Join(s.Dir, "__share_group_state-0", firstSegment))
	for _, arg := range args {
		value := names.Replace(arg)
		if text, ok := strings.CutPrefix(arg, "FILE:"); ok {
			value = filepath.Join(b.dir, "file")
			mustWrite(b.t, value, []byte(stdinSigns.Replace(text)))
		} else if count, ok := strings.CutPrefix(arg, "FRESH-"); ok {
			b.must("", "kafka-topics", "--bootstrap-server", s.Addr, "--create", "--topic", value, "--partitions", count)
			b.await(value+":0:0", "kafka-get-offsets", "--bootstrap-server", s.Addr, "--topic", value)
		} else if topic, ok := strings.CutPrefix(arg, "QUEUE:"); ok {
			value = names.Replace("FRESH")
			b.await("NEW-OFFSET", "kafka-share-groups", "--bootstrap-server", s.Addr, "--reset-offsets", "--group", value,
				"--topic", topic, "--to-earliest", "--execute")
		} else if arg == "SNAPSHOT" {
			snapshots, err := filepath.Glob(filepath.Join(folder, "*.checkpoint"))
			if len(snapshots) == 0 {
				b.t.Fatalf("%s has written no snapshot (%v)", s.Name, err)
			}
			value = slices.Max(snapshots)
		}
		filled = append(filled, value)
	}
	return filled
}

// run runs a line with the tool that has this name for MINE.
func (b *toolbox) run(args []string, stdin string, s *pair.Server, name string) shown {
	needsImage := readsMetadata(args) && slices.Contains(args, "-s")
	args = b.fill(args, s, name)
	own := args[0] == "own"
	if own {
		args = args[1:]
	}
	if needsImage && name == kafkasName {
		args[0] = "loaded-metadata-shell"
	}
	var r proc.Result
	switch {
	case args[0] == "until":
		program, rest := proc.Tidemark(b.t), args[2:]
		if name == kafkasName {
			program, rest = "java", b.kafka.JavaArgs(rest[0], rest[1:]...)
		}
		p := proc.Start(b.t, "tool", program, rest...)
		awaitText(b.t, args[1], p.Log)
		r.Exit = p.Stop(b.t)
		r.Stdout = p.Log()
	case name == ourName:
		r.Stdout, r.Stderr, r.Exit = call(b.t, stdin, args...)
	case own:
		r = proc.Run(b.t, stdin, "java", b.kafka.JavaArgs(args[0], args[1:]...)...)
	default:
		r = b.kafka.ToolInput(b.t, stdin, args[0], args[1:]...)
	}
	out, errs := toolboxLines(r.Stdout), toolboxLines(r.Stderr)
	if b.file == "queues.tsv" {
		out, errs = queueLines(out), queueLines(errs)
	}
	return shown{out, errs, r.Exit}
}

var (
	// toolboxMasks matches times, measurements, random ids, the harness's names and the secrets that Kafka shows. The
	// groups are kept.
	toolboxMasks = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}|mine(?:Aa|BB)|fresh\d+|` +
		`(config for |TopicId: )\S{22}|` +
		`(^0\t|latency: |th = |"timestamp":|"avg_throughput":)[\d.E]+|((?:memberId|salt|storedKey|serverKey)=)[^,]+`)
	// toolboxNoise matches stack frames, our advice, and lines that depend on timing or on Kafka's libraries.
	toolboxNoise = regexp.MustCompile(frame.String() + `|^tidemark: |max lag is [1-9]|Ignoring control record|` +
		`org\.jline|dumb terminal|Not updating high watermark`)
)

// toolboxLines returns what must be equal of an output. Unlike [normal], it keeps the help.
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
