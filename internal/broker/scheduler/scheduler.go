// Package scheduler runs all delayed and periodic work of a node, so that shutdown can stop it all with one call.
package scheduler

import (
	"context"
	"sync"
	"time"

	"tidemark/internal/base/locks"
)

// Scheduler runs tasks on other goroutines. It implements logdir.Scheduler, and is safe for concurrent use.
type Scheduler struct {
	slots chan struct{} // limits how many tasks run at once
	disk  chan struct{} // a separate limit for the tasks of Background

	ctx    context.Context
	cancel context.CancelFunc

	mu      locks.Mutex
	stopped bool
	timers  map[*time.Timer]struct{}
	running sync.WaitGroup
}

// New returns a scheduler with the given concurrency limit, which applies separately to ordinary tasks and disk tasks.
func New(threads int) *Scheduler {
	ctx, cancel := context.WithCancel(context.Background())
	return &Scheduler{slots: make(chan struct{}, max(1, threads)), disk: make(chan struct{}, max(1, threads)),
		timers: map[*time.Timer]struct{}{}, ctx: ctx, cancel: cancel}
}

// Context is canceled by Stop. It is for tasks that wait for the network.
func (s *Scheduler) Context() context.Context { return s.ctx }

// Background runs slow disk work, such as a flush or a removal, on another goroutine. It has its own slots, so that a
// backlog does not delay other tasks. After Stop, the task is dropped.
func (s *Scheduler) Background(task func()) { s.run(s.disk, task) }

// Soon runs a task soon, on another goroutine; after Stop it is dropped.
func (s *Scheduler) Soon(task func()) { s.run(s.slots, task) }

func (s *Scheduler) run(slots chan struct{}, task func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return
	}
	s.running.Go(func() {
		slots <- struct{}{}
		defer func() { <-slots }()
		if !s.isStopped() {
			task()
		}
	})
}

func (s *Scheduler) isStopped() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopped
}

// After runs a task once a delay has passed; after Stop it is dropped.
func (s *Scheduler) After(delay time.Duration, task func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return
	}
	var t *time.Timer
	t = time.AfterFunc(delay, func() {
		s.mu.Lock()
		delete(s.timers, t)
		s.mu.Unlock()
		s.Soon(task)
	})
	s.timers[t] = struct{}{}
}

// Every runs a task after delay and then repeatedly, with a pause of period after each run.
func (s *Scheduler) Every(delay, period time.Duration, task func()) {
	s.After(delay, func() {
		task()
		s.Every(period, period, task)
	})
}

// Stop drops the tasks that have not begun and waits for the running ones.
func (s *Scheduler) Stop() {
	s.mu.Lock()
	s.stopped = true
	for t := range s.timers {
		t.Stop()
	}
	s.mu.Unlock()
	s.cancel()
	s.running.Wait()
}
