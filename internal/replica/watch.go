package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Watcher gets a call when the log end, the high watermark, the last stable offset or the role of a partition changes.
type Watcher struct {
	// Moved runs on the goroutine that made the change, with no lock held. It must not block.
	Moved func()
}

// Watch calls w.Moved after every change, until Unwatch.
func (p *Partition) Watch(w *Watcher) {
	p.watchMu.Lock()
	defer p.watchMu.Unlock()
	p.watchers[w] = struct{}{}
}

// Unwatch ends the calls of w.Moved.
func (p *Partition) Unwatch(w *Watcher) {
	p.watchMu.Lock()
	defer p.watchMu.Unlock()
	delete(p.watchers, w)
}

func (p *Partition) notify() {
	p.watchMu.Lock()
	if len(p.watchers) == 0 {
		p.watchMu.Unlock()
		return
	}
	woken := make([]*Watcher, 0, len(p.watchers))
	for w := range p.watchers {
		woken = append(woken, w)
	}
	p.watchMu.Unlock()
	for _, w := range woken {
		w.Moved()
	}
}

// Timer calls f once after d. The returned function cancels that.
type Timer func(d time.Duration, f func()) (stop func())

// parked is an operation that waits for a change in its partitions.
type parked struct {
	partitions []*Partition
	watcher    Watcher
	ready      func() bool
	done       func(expired bool)
	resume     func(work func())
	onWake     func()
	ending     *atomic.Bool // set by Manager.EndWaits

	mu       sync.Mutex // serialises ready; guards finished
	finished bool
	stop     func()
}

// Park returns immediately. When ready reports true or the timeout expires, done runs once in a new goroutine.
// ready runs at once, and again after each change of one of the partitions, on the goroutine that made the change: it
// must be quick and must not block. Between changes a parked operation costs nothing: no goroutine, no polling. If ctx
// ends first, done is never called. After EndWaits the timeout is over at once.
func (m *Manager) Park(ctx context.Context, partitions []*Partition, timeout time.Duration, ready func() bool,
	done func(expired bool)) {
	m.ParkWith(ctx, func(work func()) { go work() }, partitions, timeout, ready, done)
}

// ParkWith is like Park, but lets resume choose the goroutine for done. resume must not block.
func (m *Manager) ParkWith(ctx context.Context, resume func(work func()), partitions []*Partition,
	timeout time.Duration, ready func() bool, done func(expired bool)) {
	op := &parked{partitions: partitions, ready: ready, done: done, resume: resume, onWake: m.woken, ending: &m.ending}
	op.watcher.Moved = op.moved
	op.mu.Lock()
	defer op.mu.Unlock()
	for _, p := range partitions {
		p.Watch(&op.watcher)
	}
	if op.tryFinish() {
		return
	}
	stopTimer := m.opts.Timer(timeout, op.expired)
	stopContext := context.AfterFunc(ctx, op.cancelled)
	op.stop = func() {
		stopTimer()
		stopContext()
	}
}

func (op *parked) moved() {
	op.onWake()
	op.mu.Lock()
	defer op.mu.Unlock()
	if !op.finished {
		op.tryFinish()
	}
}

// tryFinish ends the operation if it is ready or the broker is stopping. The caller holds mu.
func (op *parked) tryFinish() bool {
	ready := op.ready()
	if !ready && !op.ending.Load() {
		return false
	}
	op.finish()
	op.resume(func() { op.done(!ready) })
	return true
}

// EndWaits expires all current and future parked operations. The broker calls it when it stops.
func (m *Manager) EndWaits() {
	m.ending.Store(true)
	for _, p := range m.Partitions() {
		p.notify()
	}
}

func (op *parked) expired() {
	op.onWake()
	op.mu.Lock()
	defer op.mu.Unlock()
	if op.finished {
		return
	}
	op.finish()
	op.resume(func() { op.done(true) })
}

func (op *parked) cancelled() {
	op.mu.Lock()
	defer op.mu.Unlock()
	if !op.finished {
		op.finish()
	}
}

// finish stops watching and cancels the timer. The caller holds mu.
func (op *parked) finish() {
	op.finished = true
	for _, p := range op.partitions {
		p.Unwatch(&op.watcher)
	}
	if op.stop != nil {
		op.stop()
	}
}

// RealTimer is a Timer that uses the real clock.
func RealTimer(d time.Duration, f func()) (stop func()) {
	t := time.AfterFunc(d, f)
	return func() { t.Stop() }
}
