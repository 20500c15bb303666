package monitor

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/base/cgroups"
)

var (
	cpuThrottled = ofProcess.counter("process_cgroup_cpu_throttled_seconds_total",
		"Time for which the cgroup was throttled by its CPU limit.")
	cpuWaiting = ofProcess.counter("process_pressure_cpu_waiting_seconds_total",
		"Time in which some task of the cgroup waited for a CPU.")
	cpuStalled = ofProcess.counter("process_pressure_cpu_stalled_seconds_total",
		"Time in which all busy tasks of the cgroup waited for a CPU.")
	ioWaiting = ofProcess.counter("process_pressure_io_waiting_seconds_total",
		"Time in which some task of the cgroup waited for a disk.")
	ioStalled = ofProcess.counter("process_pressure_io_stalled_seconds_total",
		"Time in which all busy tasks of the cgroup waited for a disk.")
	memoryWaiting = ofProcess.counter("process_pressure_memory_waiting_seconds_total",
		"Time in which some task of the cgroup waited for memory.")
	memoryStalled = ofProcess.counter("process_pressure_memory_stalled_seconds_total",
		"Time in which all busy tasks of the cgroup waited for memory.")
)

// cgroupTime is a cumulative time in a cgroup file. Its value is the last number on the line that starts with key.
type cgroupTime struct {
	metric    *metric
	file, key string
	perSecond float64
	atStart   uint64
}

// cgroup reads the throttling and pressure times of the process's cgroup. They are reported relative to node startup,
// because the cgroup may be much older.
type cgroup struct {
	root  fs.FS
	times []cgroupTime
}

// findCgroup discovers the available cgroup counters. root is the file system root.
func findCgroup(root fs.FS) *cgroup {
	c := &cgroup{root: root}
	memberships, _ := fs.ReadFile(root, "proc/self/cgroup")
	v1, v2 := cgroups.Find(string(memberships), "cpu")
	if v1 != "" {
		c.add(cpuThrottled, path.Join("sys/fs/cgroup/cpu", v1, "cpu.stat"), "throttled_time", 1e9)
	}
	if v2 != "" { // it is mounted one level down if version 1 is in use too
		c.addVersion2(path.Join("sys/fs/cgroup", v2))
		c.addVersion2(path.Join("sys/fs/cgroup/unified", v2))
	}
	return c
}

func (c *cgroup) addVersion2(dir string) {
	c.add(cpuThrottled, dir+"/cpu.stat", "throttled_usec", 1e6)
	c.add(cpuWaiting, dir+"/cpu.pressure", "some", 1e6)
	c.add(cpuStalled, dir+"/cpu.pressure", "full", 1e6)
	c.add(ioWaiting, dir+"/io.pressure", "some", 1e6)
	c.add(ioStalled, dir+"/io.pressure", "full", 1e6)
	c.add(memoryWaiting, dir+"/memory.pressure", "some", 1e6)
	c.add(memoryStalled, dir+"/memory.pressure", "full", 1e6)
}

// add registers a counter if its file exists. A missing key counts as 0, because the kernel omits the throttled time if
// the cgroup has no CPU controller.
func (c *cgroup) add(d *metric, file, key string, perSecond float64) {
	if slices.ContainsFunc(c.times, func(t cgroupTime) bool { return t.metric == d }) {
		return
	}
	if total, err := c.total(file, key); err == nil {
		c.times = append(c.times, cgroupTime{d, file, key, perSecond, total})
	}
}

func (c *cgroup) total(file, key string) (uint64, error) {
	text, err := fs.ReadFile(c.root, file)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, key+" ") {
			return strconv.ParseUint(line[strings.LastIndexAny(line, " =")+1:], 10, 64)
		}
	}
	return 0, err
}

func (c *cgroup) read(s *samples) {
	for _, t := range c.times {
		if total, err := c.total(t.file, t.key); err == nil && total >= t.atStart {
			s.add(t.metric, float64(total-t.atStart)/t.perSecond)
		}
	}
}
