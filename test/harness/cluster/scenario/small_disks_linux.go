package scenario

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// InMountNamespace reports whether the test has a mount namespace of its own. If not, it runs the test again in one,
// which needs root, or a kernel that allows unprivileged user namespaces.
func InMountNamespace(t *testing.T) bool {
	const ownMounts = "TIDEMARK_TEST_OWN_MOUNTS"
	if os.Getenv(ownMounts) != "" {
		return true
	}
	proc.Rerun(t, "env", ownMounts+"=1", proc.BinaryEnv+"="+proc.Tidemark(t), "unshare", "--map-root-user", "--mount")
	return false
}

// MountDisk mounts a file system of the given size on a directory.
func MountDisk(t *testing.T, dir string, bytes int) {
	must.Succeed(t, syscall.Mount("none", dir, "tmpfs", 0, fmt.Sprint("size=", bytes)))
	t.Cleanup(func() { must.Succeed(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

// leaveFree resizes a file beside a log directory so that its file system has the given number of free bytes.
func leaveFree(t *testing.T, dir string, bytes int64) {
	f, err := os.Create(dir + ".filler")
	must.Succeed(t, err)
	defer f.Close()
	var fs syscall.Statfs_t
	must.Succeed(t, syscall.Statfs(dir, &fs))
	must.Succeed(t, syscall.Fallocate(int(f.Fd()), 0, 0, int64(fs.Bavail)*int64(os.Getpagesize())-bytes))
}

// MovesOnSmallDisks runs "tidemark cluster" against a broker with two log directories of 100 MiB.
func MovesOnSmallDisks(t *testing.T, program cluster.Program) {
	if !InMountNamespace(t) {
		return
	}
	var dirs []string
	for range 2 {
		disk := t.TempDir()
		MountDisk(t, disk, 100<<20)
		dirs = append(dirs, filepath.Join(disk, "data"))
	}
	one := []cluster.Program{program}
	c := cluster.New(t, cluster.Options{Combined: one, Brokers: one, Settings: map[string]string{
		"broker.session.timeout.ms": "30000", "replica.lag.time.max.ms": "30000", "replica.fetch.max.bytes": "65536"}})
	c.Broker(1).Settings["tidemark.controller.open"] = "true"
	n := c.Broker(2)
	n.Settings["metadata.log.dir"], n.Settings["log.dirs"] = n.Dir(), strings.Join(dirs, ",")
	c.Format(t)
	c.Launch(t)

	// The broker prefers the directory with the fewest partitions, which is the one with a single partition.
	c.CreateTopic(t, "unrelated", nil, []int32{2}, []int32{2}, []int32{2})
	c.FillTopic(t, "unrelated", 1, 1, 1)
	preferred, other := dirs[0], dirs[1]
	if len(n.Glob(preferred+"/unrelated-*")) > 1 {
		preferred, other = other, preferred
	}
	c.Step("two directories", func(t *testing.T) { moveToDirectoryWithRoom(t, c, preferred, other) })
	c.Step("rewritten configs and a shrinking disk", func(t *testing.T) { moveUnderInterference(t, c, preferred, other) })
	c.CheckTopic(t, "unrelated", 1, 1, 1)
}

func addReplicaArgs(c *cluster.Cluster, topic, throttle string) []string {
	return []string{"cluster", "set-replication-factor", "2", "--topic", topic, "--apply", "--throttle", throttle,
		"--bootstrap-server", c.Broker(1).Addr}
}

func awaitPath(t *testing.T, path string) {
	t.Helper()
	cluster.Retry(t, path, func(context.Context) error {
		_, err := os.Stat(path)
		return err
	})
}

func moveToDirectoryWithRoom(t *testing.T, c *cluster.Cluster, preferred, other string) {
	c.CreateTopic(t, "large", nil, []int32{1})
	c.FillBytes(t, "large", 16<<20)
	want := func(exit int, text string) {
		t.Helper()
		r := proc.Run(t, "", proc.Tidemark(t), addReplicaArgs(c, "large", "none")...)
		if r.Exit != exit || !strings.Contains(r.Stdout+r.Stderr, text) {
			t.Fatalf("got %+v, want exit status %d and %q", r, exit, text)
		}
	}
	leaveFree(t, preferred, 14<<20)
	leaveFree(t, other, 18<<20)
	want(1, "nothing was changed: not enough disk space")
	leaveFree(t, other, 80<<20)
	want(0, "Done: reassigned 1 partition")
	awaitPath(t, other+"/large-0")
}

func moveUnderInterference(t *testing.T, c *cluster.Cluster, preferred, other string) {
	c.CreateTopic(t, "slow", nil, []int32{1})
	c.FillBytes(t, "slow", 4<<20)
	p := proc.Start(t, "operation", proc.Tidemark(t), addReplicaArgs(c, "slow", "1000")...)
	awaitText := func(text string) {
		t.Helper()
		cluster.Retry(t, "the command", func(context.Context) error { return cluster.ContainsAll(p.Log(), text) })
	}
	awaitPath(t, preferred+"/slow-0")

	must.Succeed(t, cluster.ContainsAll(c.DynamicConfigs(t, "slow"), "throttled.rate=01000", "throttled.replicas=00:2"))
	c.WantRestoredConfigs(t, "slow")

	leaveFree(t, preferred, 900<<10)
	awaitText("canceled the move of slow-0")
	awaitPath(t, other+"/slow-0")

	const rates = "follower.replication.throttled.rate=50000000,leader.replication.throttled.rate=50000000"
	c.MustTidemark(t, "kafka-configs", "--bootstrap-server", c.Broker(1).Addr, "--alter", "--broker-defaults",
		"--add-config", rates)
	awaitText("Done: reassigned 1 partition")
	t.Log(p.Log())
	if got := c.DynamicConfigs(t, "slow"); got != ":"+strings.ReplaceAll(rates, ",", "\n:") {
		t.Errorf("want only the operator's rates, got:\n%s", got)
	}
	c.CompareReplicas(t, "slow")
}
