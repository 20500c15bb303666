//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// TestChangesOfVoters makes a static quorum dynamic, and then changes its voters in every way, under load.
func TestChangesOfVoters(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Combined: AllGo})
	w := c.StartLoad(t, "voters")
	w.ChangeMetadata()
	for _, step := range []struct {
		name string
		run  func(*Load, *testing.T)
	}{
		{"other static voters", (*Load).refuseOtherVoters},
		{"upgrade", (*Load).makeDynamic},
		{"remove a follower", (*Load).removeFollower},
		{"replace the leader", (*Load).replaceLeader},
		{"add and kill", (*Load).addAndKillLeader},
	} {
		c.Run(step.name, func(t *testing.T, _ *Cluster) {
			step.run(w, t)
			w.settle(t)
		})
	}
	w.takeOverKilled(t, Go)
	c.wantVoters(t, c.Controllers...)
	if *fullFlag {
		w.takeOverKilled(t, Java)
		c.wantVoters(t, c.Controllers...)
	}
	w.judgeWithJava(t)
}

// refuseOtherVoters starts a node with one static voter less, and with one more.
func (w *Load) refuseOtherVoters(t *testing.T) {
	const key = "controller.quorum.voters"
	n := w.cluster.Broker(1)
	w.cluster.AwaitVoters(t) // quorum-state names the voters
	n.stopCleanly(t)
	stored := n.Settings[key]
	voters := strings.Split(stored, ",")
	more := fmt.Sprintf("%s,9@127.0.0.1:%d", stored, proc.FreePorts(t, 1)[0])
	for _, n.Settings[key] = range []string{voters[0], voters[0] + "," + voters[1], more} {
		r := proc.Run(t, "", proc.Tidemark(t), "serve", "--config", propertiesFile(t, n.Settings))
		if r.Exit == 0 || !strings.Contains(r.Stderr, key) {
			t.Errorf("%s=%s: %+v", key, n.Settings[key], r)
		}
	}
	n.Settings[key] = stored
}

// makeDynamic raises kraft.version, and then restarts each node with bootstrap servers in place of the static voters.
func (w *Load) makeDynamic(t *testing.T) {
	c := w.cluster
	runOwnTool(t, "kafka-features", "--bootstrap-server", c.Broker(1).Addr, "upgrade", "--feature", "kraft.version=1")
	c.wantVoters(t, c.Controllers...)
	c.options.Dynamic = true
	for _, n := range c.Nodes() {
		delete(n.Settings, "controller.quorum.voters")
		maps.Copy(n.Settings, c.quorumSetting())
		n.stopCleanly(t)
		w.settle(t)
	}
}

// removeFollower takes the vote from a node, whose broker must go on, also after a restart. Then it gives it back.
func (w *Load) removeFollower(t *testing.T) {
	c := w.cluster
	n := c.Others(c.ActiveController(t))[0]
	n.leaveQuorum(t, n.quorumTool(t))
	w.settle(t)
	n.Kill(t)
	w.settle(t)
	c.wantVoters(t, c.Others(n)...)
	n.joinQuorum(t, n.quorumTool(t))
	c.wantVoters(t, c.Controllers...)
}

// replaceLeader removes the active controller, and lets a new one join by itself. In the end, both are voters.
func (w *Load) replaceLeader(t *testing.T) {
	c := w.cluster
	leader := c.ActiveController(t)
	leader.leaveQuorum(t, leader.quorumTool(t))
	retry(t, "another active controller", func(context.Context) error {
		if c.ActiveController(t) == leader {
			return fmt.Errorf("%v still leads", leader)
		}
		return nil
	})
	c.wantVoters(t, c.Others(leader)...)

	joiner := c.AddController(Go)
	joiner.Settings["controller.quorum.auto.join.enable"] = "true"
	joiner.Format(t)
	joiner.Start(t)
	c.wantVoters(t, c.Others(leader)...)
	w.settle(t)
	c.Others(leader, joiner)[0].Kill(t) // there is no majority without the new voter
	c.wantChanges(t)
	w.settle(t)

	leader.joinQuorum(t, leader.quorumTool(t))
	c.wantVoters(t, c.Controllers...)
}

// addAndKillLeader adds a fifth voter as early as the leader allows, and kills the leader and another voter at once.
// The three that are left all need their vote.
func (w *Load) addAndKillLeader(t *testing.T) {
	c := w.cluster
	leader := c.ActiveController(t)
	other, n := c.Others(leader, c.Controllers[len(c.Controllers)-1])[0], c.AddController(Go)
	n.Format(t)
	n.Launch(t)
	n.joinQuorum(t, c.Broker(1).quorumTool(t))
	leader.Kill(t)
	other.Kill(t)
	c.wantChanges(t)
	c.wantVoters(t, c.Controllers...)
}

// quorumTool runs kafka-metadata-quorum against some broker.
type quorumTool func(args ...string) proc.Result

// quorumTool returns Tidemark's.
func (n *Node) quorumTool(t *testing.T) quorumTool {
	return func(args ...string) proc.Result {
		return proc.Run(t, "", proc.Tidemark(t), append([]string{"kafka-metadata-quorum", "--bootstrap-server", n.Addr},
			args...)...)
	}
}

func (n *Node) joinQuorum(t *testing.T, tool quorumTool) {
	t.Helper()
	tool.change(t, "DuplicateVoterException", "--command-config", propertiesFile(t, n.Settings), "add-controller")
}

func (n *Node) leaveQuorum(t *testing.T, tool quorumTool) {
	t.Helper()
	tool.change(t, "VoterNotFoundException", "remove-controller", "--controller-id", fmt.Sprint(n.ID),
		"--controller-directory-id="+n.identity(t).DirectoryID.String())
}

// change repeats a command until it succeeds, or until its refusal says that an earlier attempt has.
func (tool quorumTool) change(t *testing.T, done string, args ...string) {
	t.Helper()
	retry(t, fmt.Sprint(args), func(context.Context) error {
		if r := tool(args...); r.Exit != 0 && !strings.Contains(r.Stdout+r.Stderr, done) {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

func (n *Node) identity(t *testing.T) checkpoint.MetaProperties {
	t.Helper()
	identity, err := checkpoint.ReadMetaProperties(vfs.OS(), filepath.Join(n.Dir, layout.MetaPropertiesFile))
	must(t, err)
	return identity
}

// wantVoters waits until the active controller lists exactly some nodes, each with the id of its directory.
func (c *Cluster) wantVoters(t *testing.T, nodes ...*Node) {
	t.Helper()
	want := map[int32]kafka.UUID{}
	for _, n := range nodes {
		want[n.ID] = n.identity(t).DirectoryID
	}
	retry(t, fmt.Sprint("the voters ", want), func(ctx context.Context) error {
		_, q, err := c.findActive(ctx)
		got := map[int32]kafka.UUID{}
		for _, voter := range q.CurrentVoters {
			got[voter.ReplicaID] = voter.ReplicaDirectoryID
		}
		if !maps.Equal(got, want) {
			return errors.Join(err, fmt.Errorf("they are %v", got))
		}
		return nil
	})
}
