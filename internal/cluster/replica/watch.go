package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Watcher gets a call when the log end, a watermark, the last stable offset or the role of a partition changes.
type Watcher struct {
	// Moved runs on the goroutine that made the change, with no lock held. It must not block.
	Moved func()
}

func (w *Watcher) moved() { w.Moved() }

// anyWatcher is a [Watcher] or a parkedWatch. The latter is no Watcher, because that would cost a closure for each
// partition of each waiting request.
type anyWatcher interface{ moved() }

// Watch calls w.Moved after every change, until Unwatch.
func (p *Partition) Watch(w *Watcher) { p.watch(w) }

// Unwatch ends the calls of w.Moved.
func (p *Partition) Unwatch(w *Watcher) { p.unwatch(w) }

func (p *Partition) watch(w anyWatcher) {
	p.watchMu.Lock()
	defer p.watchMu.Unlock()
	p.watchers[w] = struct{}{}
}

func (p *Partition) unwatch(w anyWatcher) {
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
	woken := make([]anyWatcher, 0, len(p.watchers))
	for w := range p.watchers {
		woken = append(woken, w)
	}
	p.watchMu.Unlock()
	for _, w := range woken {
		w.moved()
	}
}

// Timer calls f once after d. The returned function cancels that.
type Timer func(d time.Duration, f func()) (stop func())

// Ready looks at the partition with index i of a parked operation, and reports whether the whole operation is ready. It
// must remember what it has seen of the other partitions, so that a change costs the same however many there are.
type Ready func(i int) bool

// All returns a [Ready] for an operation that waits for each of n partitions. Once settled has reported true for an
// index, it is not asked about that one again.
func All(n int, settled func(i int) bool) Ready {
	done, left := make([]bool, n), n
	return func(i int) bool {
		if !done[i] && settled(i) {
			done[i] = true
			left--
		}
		return left == 0
	}
}

// parked is an operation that waits for a change in its partitions.
type parked struct {
	watches []parkedWatch
	ready   Ready
	done    func(expired bool)
	resume  func(work func())
	onWake  func()
	ending  *atomic.Bool // set by Manager.EndWaits

	mu       sync.Mutex // serialises ready; guards finished
	finished bool
	stop     func()
}

// parkedWatch watches one partition of a parked operation.
type parkedWatch struct {
	op        *parked
	partition *Partition
	index     int
}

// Park returns immediately. When ready reports true or the timeout expires, done runs once in a new goroutine.
// ready runs at once for each partition, and again for a partition that has changed, on the goroutine that made the
// change: it must be quick and must not block. Between changes a parked operation costs nothing: no goroutine, no
// polling. If ctx ends first, done is never called. After EndWaits the timeout is over at once.
func (m *Manager) Park(ctx context.Context, partitions []*Partition, timeout time.Duration, ready Ready,
	done func(expired bool)) {
	m.ParkWith(ctx, func(work func()) { go work() }, partitions, timeout, ready, done)
}

// ParkWith is like Park, but lets resume choose the goroutine for done. resume must not block.
func (m *Manager) ParkWith(ctx context.Context, resume func(work func()), partitions []*Partition,
	timeout time.Duration, ready Ready, done func(expired bool)) {
	op := &parked{watches: make([]parkedWatch, 0, len(partitions)), ready: ready, done: done, resume: resume,
		onWake: m.woken, ending: &m.ending}
	op.mu.Lock()
	defer op.mu.Unlock()
	isReady := false
	for i := 0; i < len(partitions) && !isReady; i++ {
		op.watches = append(op.watches, parkedWatch{op, partitions[i], i})
		partitions[i].watch(&op.watches[i])
		isReady = ready(i)
	}
	if op.tryFinish(isReady) {
		return
	}
	stopTimer := m.opts.Timer(timeout, op.expired)
	stopContext := context.AfterFunc(ctx, op.cancelled)
	op.stop = func() {
		stopTimer()
		stopContext()
	}
}

func (w *parkedWatch) moved() {
	op := w.op
	op.onWake()
	op.mu.Lock()
	defer op.mu.Unlock()
	if !op.finished {
		op.tryFinish(op.ready(w.index))
	}
}

// tryFinish ends the operation if it is ready or the broker is stopping. The caller holds mu.
func (op *parked) tryFinish(ready bool) bool {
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
	for i := range op.watches {
		op.watches[i].partition.unwatch(&op.watches[i])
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
