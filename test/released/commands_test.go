package released

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/golden"
	"tidemark/test/proc"
)

var listedFlag = regexp.MustCompile(`(?m)^ {0,6}(?:(-[a-zA-Z]), )?(--[a-z][a-z0-9.-]*[a-z0-9])`)

func TestCommandsAndFlags(t *testing.T) {
	t.Parallel()
	flags := make(names)
	addCommand(t, flags, nil)
	checkKept(t, "flags.txt", flags)
}

// addCommand adds a command, the flags in its help text, and its subcommands.
func addCommand(t *testing.T, flags names, path []string) {
	t.Helper()
	r := proc.Run(t, "", proc.Tidemark(t), slices.Concat(path, []string{"--help"})...)
	help, command := r.Stdout+r.Stderr, strings.Join(slices.Concat([]string{"tidemark"}, path), " ")
	if _, usage, ok := strings.Cut(help, "\nUsage:\n"); ok {
		help = usage // a line of the description above may happen to begin with a flag
	}
	flags.add(command)
	for _, match := range listedFlag.FindAllStringSubmatch(help, -1) {
		flags.add(command, match[2])
		if match[1] != "" {
			flags.add(command, match[1])
		}
	}
	if !strings.Contains(help, command+" [command]") {
		return
	}
	completions := mustRun(t, proc.Tidemark(t), slices.Concat([]string{"__complete"}, path, []string{""})...)
	for line := range strings.Lines(completions) {
		if name, _, ok := strings.Cut(line, "\t"); ok && name != "help" {
			addCommand(t, flags, slices.Concat(path, []string{name}))
		}
	}
}

// enumerated are the JSON fields whose values a program may compare with constants.
var enumerated = []string{"severity", "kind", "state", "timestampType", "control", "mark", "policy"}

func TestJSONFields(t *testing.T) {
	t.Parallel()
	fields := make(names)
	for _, c := range golden.Cases(t, "06-transactions", "10-crash-flip-middle", "11-legacy-v1", "12-shapes", "13-data") {
		for _, command := range []string{
			"ls", "ls --segments", "find --time 0 --explain", "find --offset 30 --explain", "find --time max --explain",
			"cat --control", "verify", "repair", "stats", "txns", "cache", "export -o " + t.TempDir(),
		} {
			addOutput(t, fields, c, strings.Fields(command))
		}
	}
	for _, c := range golden.Cases(t, "10-") {
		addOutput(t, fields, c, []string{"verify"})
	}
	checkKept(t, "json.txt", fields)
}

// addOutput adds the fields that a log command prints for a golden directory.
func addOutput(t *testing.T, fields names, c golden.Case, command []string) {
	t.Helper()
	trees := []golden.Tree{golden.Data, golden.Before, golden.Dir0}
	dir := c.TreePath(t, trees[slices.IndexFunc(trees, c.Has)])
	r := proc.Run(t, "", proc.Tidemark(t), slices.Concat([]string{"log"}, command, []string{"--json", dir})...)
	for line := range strings.Lines(r.Stdout) {
		var object map[string]any
		if err := json.Unmarshal([]byte(line), &object); err != nil {
			t.Fatalf("log %q on %s: %v\n%s%s", command, c.Name, err, line, r.Stderr)
		}
		addFields(fields, fmt.Sprint(command[0], " ", object["type"]), object)
	}
}

func addFields(fields names, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, member := range value {
			addFields(fields, path+"."+name, member)
			if text, ok := member.(string); ok && slices.Contains(enumerated, name) {
				fields.add(path+"."+name, "=", fmt.Sprintf("%q", text))
			}
		}
	case []any:
		for _, element := range value {
			addFields(fields, path+"[]", element)
		}
	case string:
		fields.add(path, "string")
	case float64:
		fields.add(path, "number")
	case bool:
		fields.add(path, "boolean")
	case nil:
		fields.add(path, "null")
	}
}
