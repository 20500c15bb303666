//go:build oracle

package cluster

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/test/harness/proc"
)

// keepOldData makes the released directories look the same on every date.
var keepOldData = map[string]string{"offsets.retention.minutes": "2147483647",
	"transactional.id.expiration.ms": "2147483647"}

// TestGrowthOfReleasedNodes gives the single node of each release two peers, which then do without it.
func TestGrowthOfReleasedNodes(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, release string
		start         func(*Node, *testing.T)
	}{
		{"de0028e", "de0028e", func(n *Node, t *testing.T) { n.Start(t) }},
		{"c98f511", "c98f511", func(n *Node, t *testing.T) { n.Start(t) }},
		{"static voter", "c98f511", (*Node).startAsStaticVoter},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := New(t, Options{Combined: AllGo, Dynamic: true, Settings: keepOldData})
			unpack(t, tc.release+"/data.tar.gz", map[string]*Node{"data": c.Broker(1)})
			tc.start(c.Broker(1), t)
			c.growAndLoseFirst(t, func() {
				c.Broker(3).WaitReady(t)
				c.spread(t, "1,2,3", "orders", kafka.OffsetsTopic)
				c.CompareReplicas(t, "orders")
			})
			c.Broker(2).wantPrinted(t, "orders:0:177 orders:1:212 orders:2:211", "kafka-get-offsets", "--topic", "orders")
			c.Broker(2).wantPrinted(t, "billing orders 1 57 212", "kafka-consumer-groups", "--describe", "--group", "billing")
			c.Broker(3).wantPrinted(t, "'alice' are SCRAM-SHA-256", "kafka-configs", "--describe", "--entity-type", "users")
			c.judgeGrown(t)
		})
	}
}

// startAsStaticVoter runs the node as the only static voter, raises kraft.version, and restarts it with its settings.
func (n *Node) startAsStaticVoter(t *testing.T) {
	dynamic := maps.Clone(n.Settings)
	delete(n.Settings, "controller.quorum.bootstrap.servers")
	n.Settings["controller.quorum.voters"] = fmt.Sprintf("%d@%s", n.ID, n.VoterAddr)
	n.Settings["tidemark.controller.open"] = "true"
	n.Start(t)
	runOwnTool(t, "kafka-features", "--bootstrap-server", n.Addr, "upgrade", "--feature", "kraft.version=1")
	n.Settings = dynamic
	n.Become(t, Go)
}

// TestGrowthOfReleasedController grows the controller of a released cluster, and then leaves only the newest voter.
func TestGrowthOfReleasedController(t *testing.T) {
	t.Parallel()
	c := New(t, Options{Controllers: 3, Controller: Go, Brokers: []Kind{Go, Go}, Dynamic: true, Settings: keepOldData})
	first := c.Controllers[0]
	first.ID, first.Settings["node.id"] = 100, "100"
	unpack(t, "c98f511/cluster.tar.gz", map[string]*Node{"c": first, "b1": c.Broker(1), "b2": c.Broker(2)})
	first.Start(t)
	c.Broker(1).Start(t)
	c.Broker(2).Start(t)
	c.growAndLoseFirst(t, func() {})
	c.Broker(1).wantPrinted(t, "copies:0:177 copies:1:212 copies:2:211", "kafka-get-offsets", "--topic", "copies")
	c.Broker(1).wantPrinted(t, "readers copies 1 212 212", "kafka-consumer-groups", "--describe", "--group", "readers")
	c.Broker(2).wantPrinted(t, "'carol' are SCRAM-SHA-512", "kafka-configs", "--describe", "--entity-type", "users")
	c.judgeGrown(t)

	last := c.Controllers[2]
	for _, n := range c.Others(last) {
		n.leaveQuorum(t, c.Broker(1).quorumTool(t))
		c.wantVoters(t, c.Others(n)...)
		n.stopCleanly(t)
		c.Controllers = c.Others(n)
	}
	c.wantChanges(t)
	c.judgeGrown(t)
}

// unpack gives nodes the directories that a release has written.
func unpack(t *testing.T, archive string, owners map[string]*Node) {
	t.Helper()
	dir := t.TempDir()
	if r := proc.Run(t, "", "tar", "-xzf", "../../released/testdata/"+archive, "-C", dir); r.Exit != 0 {
		t.Fatalf("cannot unpack %s: %+v", archive, r)
	}
	for name, n := range owners {
		must(t, os.Rename(filepath.Join(dir, name), n.Dir))
	}
}

// growAndLoseFirst adds two controllers with the commands of the manual, and kills the first one right after the last
// command. prepare runs before that command.
func (c *Cluster) growAndLoseFirst(t *testing.T, prepare func()) {
	t.Helper()
	first, tool := c.Controllers[0], c.Broker(1).quorumTool(t)
	launch := func(n *Node) {
		runOwnTool(t, "kafka-storage", "format", "--config", propertiesFile(t, n.Settings),
			"--cluster-id="+first.identity(t).ClusterID, "--no-initial-controllers")
		n.Launch(t)
	}
	launch(c.Controllers[1])
	c.Controllers[1].joinQuorum(t, tool)
	launch(c.Controllers[2])
	prepare()
	c.Controllers[2].joinQuorum(t, tool)
	first.Kill(t)
	c.wantVoters(t, c.Controllers...)
	c.wantChanges(t)
}

// judgeGrown lets the first controller return, and then restarts all of them.
func (c *Cluster) judgeGrown(t *testing.T) {
	t.Helper()
	kinds := []Kind{Go}
	if *fullFlag {
		kinds = []Kind{Java, Go}
	}
	c.restore(t)
	for _, kind := range kinds {
		c.killVoters(t, kind)
		c.restore(t)
		c.wantVoters(t, c.Controllers...)
		c.wantChanges(t)
	}
	c.JudgeQuorum(t)
	c.checkOutput(t)
}

// wantPrinted waits until one of Tidemark's tools prints a text, in which a blank stands for any white space.
func (n *Node) wantPrinted(t *testing.T, want, tool string, args ...string) {
	t.Helper()
	retry(t, fmt.Sprintf("%s to print %q", tool, want), func(context.Context) error {
		r := proc.Run(t, "", proc.Tidemark(t), append([]string{tool, "--bootstrap-server", n.Addr}, args...)...)
		if !strings.Contains(strings.Join(strings.Fields(r.Stdout), " "), want) {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}
