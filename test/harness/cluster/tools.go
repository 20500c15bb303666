package cluster

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/proc"
)

// Tidemark runs one of Tidemark's tools with the input "hello".
func (c *Cluster) Tidemark(t testing.TB, name string, args ...string) proc.Result {
	t.Helper()
	return c.env.runTool(t, "hello\n", name, args)
}

// MustTidemark repeats one of Tidemark's tools until it succeeds, and returns its output.
func (c *Cluster) MustTidemark(t testing.TB, name string, args ...string) string {
	t.Helper()
	return UntilSuccess(t, fmt.Sprint(name, args), func() proc.Result { return c.Tidemark(t, name, args...) })
}

// UntilSuccess repeats a command, because tools refuse to use a broker that a busy machine has fenced.
func UntilSuccess(t testing.TB, what string, run func() proc.Result) string {
	t.Helper()
	var r proc.Result
	Retry(t, what, func(context.Context) error {
		if r = run(); r.Exit != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	return r.Stdout
}

func (c *Cluster) tool(t testing.TB, name string, args ...string) proc.Result {
	t.Helper()
	if c.hasJava() {
		return c.Kafka(t).Tool(t, name, args...)
	}
	return c.Tidemark(t, name, args...)
}

// Tool runs a tool against a broker: Kafka's own if the cluster has a Java node, and otherwise Tidemark's.
func (n *Node) Tool(t testing.TB, name string, args ...string) proc.Result {
	t.Helper()
	return n.Cluster.tool(t, name, slices.Concat([]string{"--bootstrap-server", n.Addr}, n.Cluster.ToolArgs(t), args)...)
}

// WaitForTool repeats [Node.Tool] until it succeeds and its output matches a pattern.
func (n *Node) WaitForTool(t *testing.T, pattern, name string, args ...string) {
	t.Helper()
	Retry(t, name+" to print "+pattern, func(context.Context) error {
		if r := n.Tool(t, name, args...); r.Exit != 0 || !regexp.MustCompile(pattern).MatchString(r.Stdout) {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

// WantPrinted waits until one of Tidemark's tools prints a text, in which a blank stands for any white space.
func (n *Node) WantPrinted(t *testing.T, want, tool string, args ...string) {
	t.Helper()
	Retry(t, fmt.Sprintf("%s to print %q", tool, want), func(context.Context) error {
		r := n.Cluster.Tidemark(t, tool, append([]string{"--bootstrap-server", n.Addr}, args...)...)
		if !strings.Contains(strings.Join(strings.Fields(r.Stdout), " "), want) {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}
