//go:build linux && oracle

package overload

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/must"
)

const (
	cgroupRoot = "/sys/fs/cgroup"
	// quotaPeriod is in microseconds. It is the default of Linux and Kubernetes.
	quotaPeriod = 100_000
	// These multiply the default weight. On a busy machine, a node must get its whole quota, and time to warm up.
	limitedWeight, unlimitedWeight = 50, 5
)

// cgroup is a control group of version 1 or 2 with the CPU controller.
type cgroup struct {
	dir string
	v2  bool
}

// newCgroup returns a cgroup without a quota. It is removed at the end of t, and its processes must end before that.
func newCgroup(t *testing.T) cgroup {
	_, err := os.Stat(filepath.Join(cgroupRoot, "cgroup.controllers"))
	parent := cgroup{dir: cgroupRoot, v2: err == nil}
	if parent.v2 {
		parent.write(t, "cgroup.subtree_control", "+cpu")
	} else {
		parent.dir = filepath.Join(cgroupRoot, "cpu")
	}
	dir, err := os.MkdirTemp(parent.dir, "tidemark-overload-")
	if err != nil {
		t.Fatalf("this test needs root and the CPU controller of cgroups: %v", err)
	}
	t.Cleanup(func() { must.Succeed(t, os.Remove(dir)) })
	g := cgroup{dir: dir, v2: parent.v2}
	// The root of a container has processes of its own, so it can share the CPU controller only with threaded cgroups.
	if g.v2 && strings.Contains(g.read(t, "cgroup.type"), "invalid") {
		g.write(t, "cgroup.type", "threaded")
	}
	g.setWeight(t, unlimitedWeight)
	return g
}

func (g cgroup) add(t *testing.T, pid int) { g.write(t, "cgroup.procs", pid) }

func (g cgroup) limit(t *testing.T, cores float64) {
	quota := int(cores * quotaPeriod)
	if g.v2 {
		g.write(t, "cpu.max", fmt.Sprint(quota, quotaPeriod))
	} else {
		g.write(t, "cpu.cfs_period_us", quotaPeriod)
		g.write(t, "cpu.cfs_quota_us", quota)
	}
	g.setWeight(t, limitedWeight)
}

func (g cgroup) removeLimit(t *testing.T) {
	g.setWeight(t, unlimitedWeight)
	if g.v2 {
		g.write(t, "cpu.max", "max")
	} else {
		g.write(t, "cpu.cfs_quota_us", -1)
	}
}

func (g cgroup) setWeight(t *testing.T, timesDefault int) {
	if g.v2 {
		g.write(t, "cpu.weight", 100*timesDefault)
	} else {
		g.write(t, "cpu.shares", 1024*timesDefault)
	}
}

// throttled returns the total length of the periods in which the processes have used up their quota.
func (g cgroup) throttled(t *testing.T) time.Duration {
	var periods int
	_, rest, _ := strings.Cut(g.read(t, "cpu.stat"), "nr_throttled ")
	_, err := fmt.Sscan(rest, &periods)
	must.Succeed(t, err)
	return time.Duration(periods) * quotaPeriod * time.Microsecond
}

func (g cgroup) read(t *testing.T, file string) string {
	text, err := os.ReadFile(filepath.Join(g.dir, file))
	must.Succeed(t, err)
	return string(text)
}

func (g cgroup) write(t *testing.T, file string, value any) {
	must.Succeed(t, os.WriteFile(filepath.Join(g.dir, file), fmt.Append(nil, value), 0o644))
}
