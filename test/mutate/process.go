package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"tidemark/test/mutate/hook"
)

const (
	sampleInterval = 50 * time.Millisecond
	maxMemoryBytes = 2 << 30
)

// usage is the time that a process has taken. It excludes waiting for a CPU or the disk, so load does not change it.
type usage struct{ cpu, asleep time.Duration }

func (u usage) total() time.Duration { return u.cpu + u.asleep }

// A test is a top-level test in an instrumented binary.
type test struct {
	name, binary, dir string
	baseline          result // without a mutant
}

func (t *test) String() string { return filepath.Base(t.dir) + "." + t.name }

type result struct {
	usage
	failure string      // empty if the test passed
	reached map[int]int // the order in which mutants were first reached, from 1, by their id
}

// run runs the test in a process of its own, with the given mutants active.
func (t *test) run(ctx context.Context, active []*mutant) (result, error) {
	tmp, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return result{}, err
	}
	defer os.RemoveAll(tmp)
	limit := usage{cpu: 5 * time.Minute, asleep: 5 * time.Minute}
	if len(active) > 0 {
		limit = usage{cpu: 4*t.baseline.cpu + 150*time.Millisecond, asleep: 4*t.baseline.total() + time.Second}
	}
	var ids []string
	for _, m := range active {
		ids = append(ids, strconv.Itoa(m.id))
	}
	reachedFile := filepath.Join(tmp, "reached")
	cmd := exec.CommandContext(ctx, t.binary, "-test.short", "-test.failfast", "-test.parallel=1",
		"-test.run=^"+t.name+"$")
	cmd.Dir = t.dir
	cmd.Env = append([]string{"TIDEMARK_SEED=1", "RAPID_SEED=1", "GOGC=400", "GOMEMLIMIT=1GiB"}, cmd.Environ()...)
	cmd.Env = append(cmd.Env, "TMPDIR="+tmp, "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s",
		hook.ActiveVariable+"="+strings.Join(ids, " "), hook.ReachedVariable+"="+reachedFile)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Start(); err != nil {
		return result{}, err
	}
	r := wait(cmd, limit)
	reached, err := os.ReadFile(reachedFile)
	if err != nil {
		return r, fmt.Errorf("%s does not use the mutated package: %w", t, err)
	}
	r.reached = make(map[int]int)
	for field := range strings.FieldsSeq(string(reached)) {
		id, err := strconv.Atoi(field)
		if err != nil {
			return r, err
		}
		r.reached[id] = len(r.reached) + 1
	}
	return r, ctx.Err()
}

// wait waits for the process to exit, and kills it if it exceeds a limit.
func wait(cmd *exec.Cmd, limit usage) (r result) {
	exited := make(chan error)
	go func() { exited <- cmd.Wait() }()
	for {
		select {
		case err := <-exited:
			if err != nil && r.failure == "" {
				r.failure = "failed"
			}
			r.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			return r
		case <-time.After(sampleInterval):
		}
		process, err := procfs.NewProc(cmd.Process.Pid)
		if err != nil {
			continue // it has just exited
		}
		stat, err := process.Stat()
		if err != nil {
			continue
		}
		if stat.State == "S" && allThreadsSleep(process.PID) {
			r.asleep += sampleInterval
		}
		switch {
		case stat.CPUTime() > limit.cpu.Seconds():
			r.failure = "CPU limit"
		case r.asleep > limit.asleep:
			r.failure = "blocked"
		case stat.ResidentMemory() > maxMemoryBytes:
			r.failure = "memory limit"
		default:
			continue
		}
		_ = cmd.Cancel() // fails only if the process has exited
	}
}

func allThreadsSleep(pid int) bool {
	names, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, name := range names {
		if stat, err := os.ReadFile(name); err != nil || !bytes.Contains(stat, []byte(") S ")) {
			return false
		}
	}
	return true
}
