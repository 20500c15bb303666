package released

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/golden"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/tiertest"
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
		help, _, _ = strings.Cut(usage, "\nDetails:\n") // a line of the description may happen to begin with a flag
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
			"cat --control --isolation read_uncommitted", "verify", "repair", "stats", "txns", "cache",
			"export -o " + t.TempDir(), "histogram", "histogram --exact", "top", "diff " + dirOf(t, c),
		} {
			addOutput(t, fields, dirOf(t, c), "log "+command)
		}
	}
	node := golden.Cases(t, "13-data")[0].TreePath(t, golden.Data)
	for _, command := range []string{
		"log groups", "log undelete", "log cut --topic t-a --partition 0 --offset 1", "log adopt --node-id 7",
		"why --about disks", "log summarize",
		"log cat --control --topic __cluster_metadata", "log find --time 0 --topic __cluster_metadata",
	} {
		addOutput(t, fields, node, command)
	}
	addOutput(t, fields, filepath.Join(t.TempDir(), "copy"), "log as-of now "+node)
	for _, c := range golden.Cases(t, "10-") {
		addOutput(t, fields, dirOf(t, c), "log verify")
	}
	tiered := tiertest.CopyGolden(t)
	config := " --config " + tiered.Config
	for _, command := range []string{
		"ls", "ls --segments", "find --time 0 --explain", "find --time max", "verify --deep",
	} {
		addOutput(t, fields, tiered.Dir, "log "+command+config)
		addOutput(t, fields, tiered.Root+"/kafka", "log "+command+config)
	}
	addOutput(t, fields, filepath.Join(t.TempDir(), "node"), "log restore "+tiered.Root+"/kafka"+config)
	checkKept(t, "json.txt", fields)
}

func dirOf(t *testing.T, c golden.Case) string {
	trees := []golden.Tree{golden.Data, golden.Before, golden.Dir0}
	return c.TreePath(t, trees[slices.IndexFunc(trees, c.Has)])
}

// addOutput adds the fields that a command prints for a directory.
func addOutput(t *testing.T, fields names, dir, command string) {
	t.Helper()
	r := proc.Run(t, "", proc.Tidemark(t), append(strings.Fields(command), "--json", dir)...)
	name := strings.Fields(strings.TrimPrefix(command, "log "))[0]
	for line := range strings.Lines(r.Stdout) {
		var object map[string]any
		if err := json.Unmarshal([]byte(line), &object); err != nil {
			t.Fatalf("%s %s: %v\n%s%s", command, dir, err, line, r.Stderr)
		}
		addFields(fields, fmt.Sprint(name, " ", object["type"]), object)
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
