package tools

import (
	"regexp"
	"slices"
	"strings"

	"tidemark/test/harness/proc"
)

// output is the result of a tool, without what differs from run to run.
type output struct {
	Out  []string `json:"out,omitempty"`
	Err  []string `json:"err,omitempty"`
	Exit int      `json:"exit"`
}

func newOutput(r proc.Result, lines func(string) []string) output {
	return output{lines(r.Stdout), lines(r.Stderr), r.Exit}
}

// maskWith returns a mask that treats all commands and both tools alike.
func maskWith(lines func(string) []string) func(command, tool, proc.Result) output {
	return func(_ command, _ tool, r proc.Result) output { return newOutput(r, lines) }
}

func (o output) replace(pattern *regexp.Regexp, with string) output {
	replace := func(lines []string) (replaced []string) {
		for _, line := range lines {
			replaced = append(replaced, pattern.ReplaceAllString(line, with))
		}
		return replaced
	}
	return output{replace(o.Out), replace(o.Err), o.Exit}
}

// sorted sorts the lines of standard output.
func (o output) sorted() output {
	o.Out = slices.Sorted(slices.Values(o.Out))
	return o
}

var (
	// frameOrAdvice matches Java's stack frames, and the advice that only Tidemark's tools give.
	frameOrAdvice = regexp.MustCompile(`^\s+at |^\s+\.\.\. \d+ more|^tidemark: `)
	undoCommand   = regexp.MustCompile(`(?m)^tidemark kafka-.*<<'EOF'\n(.*,.*\n)*EOF\n`)
	usageStart    = regexp.MustCompile(`^Option {2,}Description`)
	logTime       = regexp.MustCompile(`^\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\]`)
	clientNumber  = regexp.MustCompile(`(console-consumer|adminclient|clientId=admin)-\d+`)
	topicID       = regexp.MustCompile(`TopicId: \S{22}`)
	credential    = regexp.MustCompile(`(SCRAM.SHA.\d+=)(\[[^\]]*\]|[^ ,']+)`) // Kafka's tool shows passwords

	// randomID matches a UUID in hexadecimal, or in base64 between separators.
	randomID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[\s"=][\w+/-]{21}[AQgw](==)?([\s",]|$)`)
	number   = regexp.MustCompile(`\d+|NaN|Infinity`)
	spaces   = regexp.MustCompile(`\s+`)
)

// commonLines masks stack frames, the usage text, the times of log lines, and generated names and IDs.
func commonLines(text string) (lines []string) {
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		if usageStart.MatchString(line) {
			return append(lines, "(usage)")
		}
		if frameOrAdvice.MatchString(line) {
			continue
		}
		line = logTime.ReplaceAllString(line, "[TIME]")
		line = credential.ReplaceAllString(line, "$1[hidden]")
		line = clientNumber.ReplaceAllString(line, "$1-N")
		lines = append(lines, topicID.ReplaceAllString(line, "TopicId: ID"))
	}
	return lines
}
