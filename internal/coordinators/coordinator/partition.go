package coordinator

import (
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/record"
)

// state is the lifecycle state of a partition.
type state uint8

const (
	loading  state = iota
	replayed       // the log is replayed, but its end is not on all in-sync replicas yet
	active
	unloaded
)

// partition is one partition of a runtime: its task queue, shard and log.
type partition[S Shard] struct {
	o     *Options[S]
	env   *Env
	log   Log
	shard S

	mu      locks.Mutex // guards the four fields below
	state   state
	queue   []func()
	spare   []func() // reusable backing array for queue
	running bool     // a goroutine acts as the event loop

	// The following fields are accessed only by the event loop (see drain).
	open      openWrites
	builder   record.Builder // reused for every batch
	timers    timers
	waiting   []waitingCommand // commands waiting for replication, in offset order
	stopWatch func()
	disarm    func() // stops the armed timer; nil if none is armed
	armedAt   time.Time

	// firstWaiting mirrors waiting[0].last for the watcher. It is MaxInt64 if no write is waiting.
	firstWaiting atomic.Int64
}

// waitingCommand is a command that waits for the high watermark.
type waitingCommand struct {
	last      int64 // offset that the high watermark must pass
	read      bool  // the command wrote nothing and waits for the preceding write
	committed func()
	done      func(error) // nil once it has been called
	deadline  time.Time
}

func newPartition[S Shard](o *Options[S], id, leaderEpoch int32, log Log) *partition[S] {
	p := &partition[S]{o: o, log: log, timers: newTimers(), open: openWrites{keys: map[string]bool{}}}
	p.env = &Env{partition: id, epoch: leaderEpoch, host: p, log: log}
	p.shard = o.NewShard(p.env)
	p.firstWaiting.Store(math.MaxInt64)
	return p
}

// submit queues a task if the partition is active.
//
// Errors: ErrLoading, ErrNotCoordinator.
func (p *partition[S]) submit(task func()) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch p.state {
	case loading, replayed:
		return ErrLoading
	case unloaded:
		return ErrNotCoordinator
	}
	p.enqueue(task)
	return nil
}

// enqueue queues a task. The caller holds mu.
func (p *partition[S]) enqueue(task func()) {
	p.queue = append(p.queue, task)
	if !p.running {
		p.running = true
		p.o.Go(p.drain)
	}
}

// drain runs tasks until the queue is empty. The writes of tasks that were queued together are appended after the last
// of them.
func (p *partition[S]) drain() {
	// Go runs a woken goroutine ahead of all others, so each command would get a batch of its own. Yielding lets the
	// connections that already have a request queue theirs first.
	runtime.Gosched()
	for {
		p.mu.Lock()
		if len(p.queue) == 0 {
			p.running = false
			p.mu.Unlock()
			return
		}
		tasks := p.queue
		p.queue = p.spare[:0]
		p.spare = nil
		p.mu.Unlock()
		for i, task := range tasks {
			task()
			tasks[i] = nil
		}
		p.flush()
		p.armTimer()
		p.mu.Lock()
		p.spare = tasks[:0]
		p.mu.Unlock()
	}
}

// tryEnterLoop makes the caller's goroutine the event loop until leaveLoop, if the partition is active and idle.
func (p *partition[S]) tryEnterLoop() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != active || p.running {
		return false
	}
	p.running = true
	return true
}

// leaveLoop passes the tasks that were queued meanwhile to another goroutine.
func (p *partition[S]) leaveLoop() {
	p.armTimer()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running = len(p.queue) > 0
	if p.running {
		p.o.Go(p.drain)
	}
}

// activateAt finishes loading once the high watermark reaches end. Until then, a leader change could still lose the
// last records, so the shard must neither expose them nor act on them, for example by writing commit markers.
func (p *partition[S]) activateAt(end int64, activated func()) {
	p.enter(replayed, func() {
		p.stopWatch = p.log.Watch(p.onLogChange)
		p.waiting = append(p.waiting, waitingCommand{last: end - 1, committed: func() {
			p.enter(active, func() {
				p.shard.Loaded()
				activated()
			})
		}})
		p.completeReplicated()
	})
}

// enter changes the state and queues its first task, unless the partition was unloaded.
func (p *partition[S]) enter(s state, first func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != unloaded {
		p.state = s
		p.enqueue(first)
	}
}

// unload lets the queued tasks finish, rejects new ones, and fails the waiting requests.
func (p *partition[S]) unload() {
	p.mu.Lock()
	defer p.mu.Unlock()
	was := p.state
	p.state = unloaded
	if was == replayed || was == active {
		p.enqueue(p.close)
	}
}

// close fails the waiting commands and unloads the shard. It is the partition's last task.
func (p *partition[S]) close() {
	p.flush()
	p.stopWatch()
	for _, w := range p.waiting {
		notify(w.done, ErrNotCoordinator)
	}
	p.waiting = nil
	p.firstWaiting.Store(math.MaxInt64)
	p.timers = newTimers()
	p.shard.Unloaded()
}

func notify(done func(error), err error) {
	if done != nil {
		done(err)
	}
}

func (p *partition[S]) now() time.Time { return p.o.Clock() }

// do queues a command that the shard initiated.
func (p *partition[S]) do(key string, run func() *Write, done func(error)) {
	if err := p.submit(func() { p.execute(key, run, done) }); err != nil {
		notify(done, err)
	}
}
