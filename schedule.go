package tidemark

import (
	"sync"
	"time"
)

// schedule runs a store's background work. It implements logdir.Scheduler.
type schedule struct {
	stop    chan struct{}
	mu      sync.Mutex
	ended   bool
	running sync.WaitGroup
}

// Background runs a task on another goroutine, unless the schedule has ended.
func (s *schedule) Background(task func()) { s.After(0, task) }

// After runs a task after a delay, unless the schedule ends first.
func (s *schedule) After(delay time.Duration, task func()) {
	s.start(func() {
		if s.wait(delay) {
			task()
		}
	})
}

// Every runs a task after delay and then repeats it with pauses of period.
func (s *schedule) Every(delay, period time.Duration, task func()) {
	s.start(func() {
		for ok := s.wait(delay); ok; ok = s.wait(period) {
			task()
		}
	})
}

func (s *schedule) start(run func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.running.Go(run)
	}
}

// wait sleeps for d. It returns false if the schedule ends first.
func (s *schedule) wait(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-s.stop:
		return false
	case <-t.C:
		return true
	}
}

// end cancels the waiting tasks and waits for the running ones.
func (s *schedule) end() {
	s.mu.Lock()
	if !s.ended {
		s.ended = true
		close(s.stop)
	}
	s.mu.Unlock()
	s.running.Wait()
}
