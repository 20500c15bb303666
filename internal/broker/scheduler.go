package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// scheduler runs all delayed and periodic work. It implements logdir.Scheduler.
type scheduler struct {
	began time.Time     // the first beat
	slots chan struct{} // limits how many tasks run at once
	disk  chan struct{} // a separate limit for the tasks of Background

	ctx    context.Context // ends at the stop; for tasks that wait for the network
	cancel context.CancelFunc

	mu      sync.Mutex
	stopped bool
	timers  map[*time.Timer]struct{}
	running sync.WaitGroup
}

// newScheduler returns a scheduler that runs up to threads ordinary tasks and as many disk tasks at once.
func newScheduler(threads int) *scheduler {
	ctx, cancel := context.WithCancel(context.Background())
	return &scheduler{slots: make(chan struct{}, max(1, threads)), disk: make(chan struct{}, max(1, threads)),
		timers: map[*time.Timer]struct{}{}, ctx: ctx, cancel: cancel, began: time.Now()}
}

// Background runs slow disk work, such as a flush or a removal, on another goroutine. It has its own slots, so that a
// backlog does not delay other tasks. After stop, the task is dropped.
func (s *scheduler) Background(task func()) { s.run(s.disk, task) }

// Soon runs a task soon, on another goroutine; after stop it is dropped.
func (s *scheduler) Soon(task func()) { s.run(s.slots, task) }

func (s *scheduler) run(slots chan struct{}, task func()) {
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

func (s *scheduler) isStopped() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopped
}

// After runs a task once a delay has passed; after stop it is dropped.
func (s *scheduler) After(delay time.Duration, task func()) {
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

// Every runs a task after delay and then repeatedly, with a pause of period after each run; see also onBeat.
func (s *scheduler) Every(delay, period time.Duration, task func()) {
	s.After(s.onBeat(delay), func() {
		task()
		s.Every(period, period, task)
	})
}

// beat divides the default periods of all jobs that an idle broker runs.
const beat = 15 * time.Second

// onBeat lets a pause of whole beats end on the nearest beat, so that periodic jobs share one wake-up instead of
// drifting apart. It leaves other pauses alone.
func (s *scheduler) onBeat(pause time.Duration) time.Duration {
	if pause <= 0 || pause > time.Hour || pause%beat != 0 {
		return pause
	}
	now := time.Since(s.began)
	return pause + now.Round(beat) - now
}

// job is a task that runs a delay after it was requested. Its runs do not overlap.
type job struct {
	scheduler *scheduler
	delay     time.Duration
	task      func()

	requested atomic.Bool
	running   sync.Mutex
}

// request schedules a run, unless one is scheduled already. It is cheap enough for every append, and does nothing to a
// nil job.
func (j *job) request() {
	if j == nil || j.requested.Load() || j.requested.Swap(true) {
		return
	}
	j.scheduler.After(j.delay, j.runRequested)
}

func (j *job) runRequested() {
	j.running.Lock()
	defer j.running.Unlock()
	j.requested.Store(false) // not before the lock, or requests would pile up during a slow run
	j.task()
}

// alsoEvery adds periodic runs that need no request. If due is not nil, a run takes place only if due returns true.
func (j *job) alsoEvery(period time.Duration, due func() bool) {
	j.scheduler.Every(period, period, func() {
		j.running.Lock()
		defer j.running.Unlock()
		if due == nil || due() {
			j.task()
		}
	})
}

// stop drops the tasks that have not begun and waits for the running ones.
func (s *scheduler) stop() {
	s.mu.Lock()
	s.stopped = true
	for t := range s.timers {
		t.Stop()
	}
	s.mu.Unlock()
	s.cancel()
	s.running.Wait()
}
