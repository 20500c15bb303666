// Package dryrun simulates the disk, the sockets and the logger of a node, so that the real startup checks can run
// without changing anything, even while another process uses the same directories and ports.
//
// Concurrency: a [Run] and its parts are safe for concurrent use.
package dryrun

import (
	"fmt"
	"slices"

	"tidemark/internal/base/locks"
	"tidemark/vfs"
)

// SkippedCheck is a check that could not be made.
type SkippedCheck struct {
	What string
	Why  string
}

// Run collects the results of one dry run, other than warnings. Its zero value is ready for use.
type Run struct {
	mu     locks.Mutex
	holder *vfs.LockedError // lock error for the first directory that another process holds
	gaps   []SkippedCheck
}

// Skip records a check that cannot be made.
func (r *Run) Skip(what, why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if gap := (SkippedCheck{what, why}); !slices.Contains(r.gaps, gap) {
		r.gaps = append(r.gaps, gap)
	}
}

// SkippedChecks returns the checks that were skipped.
func (r *Run) SkippedChecks() []SkippedCheck {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.gaps)
}

// LockHolder describes the process that has locked a log directory, or returns "" if there is none.
func (r *Run) LockHolder() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.holder == nil:
		return ""
	case r.holder.PID == 0:
		return "another process" // in another container, or on another machine
	}
	return fmt.Sprint("process ", r.holder.PID)
}

func (r *Run) noteHolder(holder *vfs.LockedError) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.holder == nil {
		r.holder = holder
	}
}
