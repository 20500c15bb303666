//go:build oracle

package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/internal/config"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/pair"
	"tidemark/test/harness/proc"
	"tidemark/tidemarktest"
)

// Both tools play the script against both brokers. Kafka's tool against Kafka is the reference.
func TestACLsAgainstKafka(t *testing.T) {
	kafka := oracle.Get(t, oracle.Version)
	theirs, ours := pair.Start(t, map[string]string{"authorizer.class.name": config.StandardAuthorizer,
		"super.users": "User:ANONYMOUS"})
	theirTool := func(t *testing.T, args ...string) proc.Result { return kafka.Tool(t, args[0], args[1:]...) }
	want := playACLs(t, theirs, theirTool)
	for name, got := range map[string]map[string]shown{
		"our tool at Kafka":        playACLs(t, theirs, ourTool),
		"our tool at Tidemark":     playACLs(t, ours, ourTool),
		"Kafka's tool at Tidemark": playACLs(t, ours, theirTool),
	} {
		for line := range want {
			if d := cmp.Diff(want[line], got[line]); d != "" {
				t.Errorf("%s, line %s (-want +got):\n%s", name, line, d)
			}
		}
	}
}

// The other tools report a refusal as Kafka's do. The caller may describe topic t and group g, and nothing else.
func TestRefusedToolsAgainstKafka(t *testing.T) {
	kafka := oracle.Get(t, oracle.Version)
	b := tidemarktest.Start(t, tidemarktest.Options{Config: map[string]string{
		"authorizer.class.name": config.StandardAuthorizer, "allow.everyone.if.no.acl.found": "true"}})
	for _, line := range script(t, "refused.tsv", b.Addr()) {
		args := strings.Fields(line[0])
		if args[0] == "once" {
			kafka.MustTool(t, args[1], args[2:]...)
		} else if d := cmp.Diff(steady(kafka.Tool(t, args[0], args[1:]...)), steady(ourTool(t, args...))); d != "" {
			t.Errorf("%s (-Kafka's tool +ours):\n%s", line[0], d)
		}
	}
}

func playACLs(t *testing.T, s *pair.Server, tool func(*testing.T, ...string) proc.Result) map[string]shown {
	results := map[string]shown{}
	for i, line := range script(t, "acls.tsv", "HOST") {
		args, err := splitWords(strings.ReplaceAll(line[0], "HOST", s.Addr))
		if err != nil {
			t.Fatal(err)
		}
		r := tool(t, args...)
		// Without a terminal both tools fail after the question, Kafka's with a NullPointerException.
		r.Stdout, _, _ = strings.Cut(r.Stdout, "(y/n)\n")
		results[fmt.Sprint(i+1, ": ", line[0])] = shown{unorderedACLs(r.Stdout), unorderedACLs(r.Stderr), r.Exit}
		if r.Exit == 0 && !slices.Contains(args, "--list") {
			awaitACLs(t, s)
		}
	}
	return results
}

// awaitACLs returns when the broker has applied all earlier changes: it adds and removes an ACL, and waits for both.
func awaitACLs(t *testing.T, s *pair.Server) {
	run := func(args string) string {
		return ourTool(t, strings.Fields("kafka-acls --group last --bootstrap-server "+s.Addr+" "+args)...).Stdout
	}
	for _, action := range []string{"--add", "--remove"} {
		run(action + " --force --allow-principal User:a")
		eventually.True(t, s.Name+" applies "+action, func() bool { return (run("--list") != "") == (action == "--add") })
	}
}

// unorderedACLs removes the order that Kafka's tool takes from hash tables. Each entry keeps the heading above it, and
// each heading keeps the indentation of its first entry.
func unorderedACLs(text string) []string {
	lines, heading := normal(text), 0
	for i, line := range lines {
		if start, list, ok := strings.Cut(line, "only supports operations "); ok {
			lines[i] = fmt.Sprint(start, slices.Sorted(strings.SplitSeq(strings.Trim(list, "[]"), ", ")))
		} else if indent, entry, ok := strings.Cut(line, "\t(principal="); ok {
			lines[heading] += indent
			lines[i] = lines[heading] + entry
		} else {
			heading = i
		}
	}
	slices.Sort(lines)
	return lines
}
