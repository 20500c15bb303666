package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/proc"
)

// Run runs a scenario, which must leave all nodes running. A failure ends the test, because it may leave some down.
func (c *Cluster) Run(name string, scenario func(*testing.T, *Cluster)) {
	c.Step(name, func(t *testing.T) { scenario(t, c) })
}

// Step runs a named part of the test that owns the cluster. A failure ends that test.
func (c *Cluster) Step(name string, step func(*testing.T)) {
	t := c.owner.(*testing.T)
	c.Logf(t, "step: %s", name)
	if c.Simulated() { // a bubble allows no subtests
		step(t)
	} else {
		t.Run(name, step)
	}
	if t.Failed() {
		t.FailNow()
	}
}

// Logf adds a step or a fault to the schedule that [Cluster.Report] shows.
func (c *Cluster) Logf(t testing.TB, format string, args ...any) {
	t.Helper()
	line := time.Now().Format("15:04:05.000 ") + fmt.Sprintf(format, args...)
	c.steps = append(c.steps, line)
	if testing.Verbose() {
		t.Log(line)
	}
}

// Report describes a failed run: its schedule, and the end of each node's log. It saves the complete logs in files.
func (c *Cluster) Report() string {
	text := fmt.Appendf(nil, "schedule:\n%s\n", strings.Join(c.steps, "\n"))
	dir, err := os.MkdirTemp("", "tidemark-cluster-")
	for _, n := range append(c.Nodes(), c.removed...) {
		text = fmt.Appendf(text, "log of %v:\n%s\n", n, proc.Tail(n.History(), 25))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, n.Name+".log"), []byte(n.History()), 0o600)
		}
	}
	if err != nil {
		return fmt.Sprintf("%scannot save the complete logs: %v", text, err)
	}
	return fmt.Sprintf("%sthe complete logs are in %s", text, dir)
}
