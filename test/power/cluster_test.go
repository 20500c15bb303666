//go:build linux && oracle

package power

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/blockdev"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

type node struct {
	disk         *blockdev.Disk
	dir, address string
	args         []string
	process      *proc.Process
}

// cluster is a single node or several combined nodes, each on its own disk.
type cluster []*node

func newCluster(t *testing.T, fileSystem blockdev.FileSystem, size int, configs ...string) cluster {
	const flushAsKafka = "log.flush.scheduler.interval.ms=9223372036854775807"
	return newClusterWithDefaults(t, fileSystem, size, append([]string{flushAsKafka}, configs...)...)
}

// newClusterWithDefaults is like newCluster, but a single node without a flush config syncs each append.
func newClusterWithDefaults(t *testing.T, fileSystem blockdev.FileSystem, size int, configs ...string) cluster {
	configs = append([]string{
		"tidemark.admin.listener=",
		"group.initial.rebalance.delay.ms=0",
		"offsets.topic.num.partitions=2",
		"transaction.state.log.num.partitions=2",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=500",
		// Segments roll and checkpoints advance within a short recording.
		"log.segment.bytes=1048576",
		"log.initial.task.delay.ms=0",
		"log.flush.offset.checkpoint.interval.ms=3000",
		fmt.Sprint("default.replication.factor=", size),
		fmt.Sprint("min.insync.replicas=", size/2+1),
	}, configs...)
	var addresses, voters []string
	for _, port := range proc.FreePorts(t, 2*size) {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
	}
	controllers := addresses[size:]
	for i, address := range controllers {
		voters = append(voters, fmt.Sprint(i+1, "@", address))
	}
	var c cluster
	for i := range size {
		n := &node{disk: blockdev.New(t, fileSystem), address: addresses[i]}
		n.dir = filepath.Join(n.disk.Dir, "data")
		n.args = []string{"serve", "--data", n.dir, "--listen", n.address}
		if size > 1 {
			n.args = append(n.args, "--controller", controllers[i], "--set", fmt.Sprint("node.id=", i+1),
				"--set", "controller.quorum.voters="+strings.Join(voters, ","))
		}
		for _, config := range configs {
			n.args = append(n.args, "--set", config)
		}
		c = append(c, n)
	}
	return c
}

// start starts the nodes and waits until they are ready. It returns an error if one exits instead.
func (c cluster) start(t testing.TB) (err error) {
	for i, n := range c {
		p := proc.Start(t, fmt.Sprint("node", i+1), proc.Tidemark(t), n.args...)
		n.process = p
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("log of %s:\n%s", p.Name, proc.Tail(p.Log(), 40))
			}
		})
	}
	eventually.True(t, "the startup of all nodes", func() bool {
		ready := true
		for _, n := range c {
			select {
			case <-n.process.Ended():
				err = fmt.Errorf("%s exited with status %d", n.process.Name, n.process.ExitStatus())
			default:
				ready = ready && strings.Contains(n.process.Log(), "tidemark is ready")
			}
		}
		return ready || err != nil
	})
	return err
}

func (c cluster) restart(r *run) {
	if err := c.start(r); err != nil {
		r.failf("startup fails", "%v", err)
		r.FailNow()
	}
}

// shutDown stops the nodes cleanly and remounts their disks, so that the page cache cannot hide missing data.
func (c cluster) shutDown(r *run) {
	for _, n := range c {
		if status := n.process.Stop(r); status != 0 {
			r.failf("shutdown fails", "%s exited with status %d", n.process.Name, status)
		}
		n.disk.Remount(r)
	}
}

func (c cluster) verify(r *run) {
	for _, n := range c {
		if v := proc.Run(r, "", proc.Tidemark(r), "log", "verify", "--fail-on", "warning", n.dir); v.Exit != 0 {
			r.failf("log verify fails", "%s: %s%s", n.process.Name, v.Stdout, v.Stderr)
		}
	}
	if slices.ContainsFunc(c, (*node).hasTruncated) {
		r.row.truncated++
	}
}

func (n *node) hasTruncated() bool {
	return len(must.Value(filepath.Glob(filepath.Join(n.dir, "*", "cut-*")))) > 0
}
