package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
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

	measured    sync.Once
	baseline    result // without a mutant
	baselineErr error
}

func (t *test) String() string { return filepath.Base(t.dir) + "." + t.name }

type result struct {
	usage
	failure string          // empty if the test passed
	reached map[string]bool // the names of mutants
}

// measureBaseline runs the test without a mutant, unless it has done so before.
func (t *test) measureBaseline(ctx context.Context) error {
	t.measured.Do(func() { t.baseline, t.baselineErr = t.mustPass(ctx) })
	return t.baselineErr
}

func (t *test) mustPass(ctx context.Context) (result, error) {
	r, err := t.run(ctx, "")
	if err == nil && r.failure != "" {
		err = fmt.Errorf("%s without a mutant: %s", t, r.failure)
	}
	return r, err
}

// failsWith returns how the test fails with a mutant, or "" if it passes. A flaky test must not count as a kill, so the
// test has to fail twice, and then pass without the mutant.
func (t *test) failsWith(ctx context.Context, m *mutant) (failure string, err error) {
	var r result
	for range 2 {
		if r, err = t.run(ctx, m.name); err != nil || r.failure == "" {
			return "", err
		}
	}
	_, err = t.mustPass(ctx)
	return r.failure, err
}

// run runs the test in a process of its own. active is the name of a mutant, or empty.
func (t *test) run(ctx context.Context, active string) (result, error) {
	tmp, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return result{}, err
	}
	defer os.RemoveAll(tmp)
	limit := usage{cpu: 5 * time.Minute, asleep: 5 * time.Minute}
	if active != "" {
		allowed := 5*t.baseline.total() + 2*time.Second
		limit = usage{cpu: allowed, asleep: allowed}
	}
	reachedFile := filepath.Join(tmp, "reached")
	cmd := exec.CommandContext(ctx, t.binary, "-test.short", "-test.failfast", "-test.parallel=1",
		"-test.run=^"+t.name+"$")
	cmd.Dir = t.dir
	cmd.Env = append([]string{"TIDEMARK_SEED=1", "RAPID_SEED=1", "GOGC=400", "GOMEMLIMIT=1GiB"}, cmd.Environ()...)
	cmd.Env = append(cmd.Env, "TMPDIR="+tmp, "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s",
		hook.ActiveVariable+"="+active, hook.ReachedVariable+"="+reachedFile)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Start(); err != nil {
		return result{}, err
	}
	r := wait(cmd, limit)
	reached, err := os.ReadFile(reachedFile)
	if err != nil {
		return r, fmt.Errorf("%s does not use a mutated package: %w", t, err)
	}
	r.reached = map[string]bool{}
	for name := range strings.SplitSeq(string(reached), "\n") {
		r.reached[name] = true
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
