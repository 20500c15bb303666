// Package tools compares Tidemark's kafka-* commands with Kafka's command line tools. The reference is the output and
// exit status of Kafka's tool against Kafka.
//
//	go test ./test/compat/tools               runs Tidemark's tools against Tidemark, and replays the reference
//	go test -tags oracle ./test/compat/tools  runs both tools against both brokers
//
// # Scripts
//
// Each line of a script in testdata is a command line, optionally followed by a tab and its standard input. With the
// suffix "=> PATTERN", the command is polled until its output matches. These prefixes are allowed:
//
//	once          prepares both brokers, and is not compared
//	own           Kafka's tool calls System.exit, so it needs its own JVM
//	until 'TEXT'  the tool gets SIGTERM after it has printed TEXT
//	native        the command works only once on a broker, so each tool runs only against its own broker
//	similar       the two brokers may differ in numbers, in random IDs and in the order of lines
//	each          the two brokers need only agree in the exit status
//	fails         the output is the same, but Kafka's tool exits with 0 and Tidemark's with 1
//	rejects 'RE'  Tidemark's tool differs on purpose: it exits with 1, and its output matches RE
//	accepts 'RE'  the same with status 0
//
// With "similar" and "each", the two tools must still print the same for the same broker. The placeholders are:
//
//	HOST, CONTROLLER          the addresses of the broker and of its controller
//	ADDR                      --bootstrap-server HOST
//	DATA, DIR                 the broker's data directory, and a directory with the test's files
//	MINE                      a name that differs between the two tools, so that each can change its own resources
//	FRESH, FRESH-3            a new name for every command, and a new topic with three partitions
//	QUEUE:TOPIC               a new share group at the start of the topic
//	FILE:TEXT                 a file with that text
//	SEGMENT, SNAPSHOT, STATE  the broker's metadata log, its latest snapshot, and its log of __share_group_state
//	LONG                      1500 letters, in standard input
package tools

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// command is a line of a script.
type command struct {
	text  string // without the prefixes and standard input
	args  []string
	stdin string

	once, own, native, similar, each, fails bool
	until, awaited, rejects, accepts        string
}

var (
	word    = regexp.MustCompile(`(?:'[^']*'|[^ '])+`)
	escapes = strings.NewReplacer(`\n`, "\n", `\t`, "\t", `\r`, "\r", "LONG", strings.Repeat("x", 1500))
)

// readScript returns the lines of a file in testdata, without comments.
func readScript(t *testing.T, name string) []string {
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(strings.Split(string(data), "\n"), func(line string) bool {
		return line == "" || line[0] == '#'
	})
}

func parse(line string) (c command) {
	line, stdin, _ := strings.Cut(line, "\t")
	line, c.awaited, _ = strings.Cut(line, " => ")
	c.stdin = escapes.Replace(stdin)
	words := word.FindAllString(strings.ReplaceAll(line, "ADDR", "--bootstrap-server HOST"), -1)
	prefixes := map[string]*bool{"once": &c.once, "own": &c.own, "native": &c.native, "similar": &c.similar,
		"each": &c.each, "fails": &c.fails}
	for ; prefixes[words[0]] != nil; words = words[1:] {
		*prefixes[words[0]] = true
	}
	withText := map[string]*string{"until": &c.until, "rejects": &c.rejects, "accepts": &c.accepts}
	if text := withText[words[0]]; text != nil {
		*text, words = strings.Trim(words[1], "'"), words[2:]
	}
	c.text = strings.Join(words, " ")
	for _, w := range words {
		c.args = append(c.args, strings.ReplaceAll(w, "'", ""))
	}
	return c
}

// String is also the key of the command in a recording.
func (c command) String() string {
	if c.stdin == "" {
		return c.text
	}
	return c.text + "\t" + c.stdin
}

func (c command) has(args ...string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return slices.Contains(c.args, arg) })
}

func (c command) usesMine() bool { return strings.Contains(c.text, "MINE") }

func (c command) connects() bool {
	return strings.Contains(c.text, "HOST") || strings.Contains(c.text, "CONTROLLER")
}

func (c command) readsBrokerFile() bool { return c.has("SEGMENT", "SNAPSHOT", "STATE") }

func (c command) readOnly() bool {
	return c.has("kafka-get-offsets", "kafka-console-consumer") && !c.has("--group") ||
		c.has("--describe", "--list", "--dry-run", "describe")
}

// withLongerTimeout gives a consumer more time for its first records, which it may need on a busy machine.
func (c command) withLongerTimeout() command {
	c.args = slices.Clone(c.args)
	if i := slices.Index(c.args, "--timeout-ms"); i >= 0 {
		if ms, err := strconv.Atoi(c.args[i+1]); err == nil {
			c.args[i+1] = strconv.Itoa(8 * ms)
		}
	}
	return c
}
