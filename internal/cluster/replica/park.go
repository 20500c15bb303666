package replica

import (
	"context"
	"sync/atomic"
	"time"

	"tidemark/internal/base/locks"
)

// Timer calls f once after d. The returned function cancels the call.
type Timer func(d time.Duration, f func()) (stop func())

// ReadyFunc checks partition i of a parked (delayed) operation, and reports whether the whole operation is ready. It
// must remember the state of the other partitions, so that handling a change takes constant time.
type ReadyFunc func(i int) bool

// AllReady returns a [ReadyFunc] for an operation that waits for each of n partitions. Once the settled callback has
// returned true for an index, it is not called for that index again.
func AllReady(n int, settled func(i int) bool) ReadyFunc {
	done := make([]bool, n)
	left := n
	return func(i int) bool {
		if !done[i] && settled(i) {
			done[i] = true
			left--
		}
		return left == 0
	}
}

// ParkOptions describes an operation for [Manager.ParkWith]. The first four fields are the arguments of [Manager.Park].
type ParkOptions struct {
	Partitions []*Partition
	Timeout    time.Duration
	Ready      ReadyFunc
	Done       func(expired bool)
	// IgnoresAppends says that an append cannot make the operation ready, unless it moves the high watermark.
	IgnoresAppends bool
	// Confirm, if set, is called whenever Ready has returned true, and the operation ends only if it returns true as
	// well. It may read the disk, because a goroutine that has made a change neither runs it nor waits for it.
	Confirm func() bool
	// Resume chooses the goroutine for Done. It must not block.
	Resume func(fn func())
	// Join is set for a fetch that also waits for the idle partitions of its session. When some of them change, it is
	// called under the same rules as Ready and returns them; they get the next indexes. The wait expires when
	// Round ends.
	Join  func() []*Partition
	Round FetchRound
}

// parkedOp is an operation that waits for a change in its partitions, like Kafka's DelayedOperation.
type parkedOp struct {
	ParkOptions
	onWake func()       // counts a wake-up
	ending *atomic.Bool // set by Manager.EndWaits

	mu       locks.Mutex     // serializes Ready, Confirm and Join; guards the remaining fields
	watches  [][]parkedWatch // one slice for each call of add, because the partitions point into them
	watching int             // the number of watches, and so the index of the next partition
	finished bool
	stop     func() // cancels the timer and the wait for the context; nil if the operation never had to wait
}

// parkedWatch watches one partition of a parked operation.
type parkedWatch struct {
	op        *parkedOp
	partition *Partition
	index     int
	queued    atomic.Bool // a goroutine is about to call Ready
}

// Park registers a delayed operation and returns immediately. When the ready callback returns true or the timeout
// expires, the done callback runs once in a new goroutine. The ready callback runs immediately for each partition, and
// again whenever a partition changes, on the goroutine that made the change, so it must be fast and must not block. A
// parked operation uses no goroutine and no polling. If ctx ends first, done is never called. After EndWaits,
// operations expire immediately.
func (m *Manager) Park(ctx context.Context, partitions []*Partition, timeout time.Duration, ready ReadyFunc,
	done func(expired bool)) {
	m.ParkWith(ctx, ParkOptions{Partitions: partitions, Timeout: timeout, Ready: ready, Done: done,
		Resume: func(fn func()) { go fn() }})
}

// ParkedHandle is a handle to an operation registered with [Manager.ParkWith].
type ParkedHandle struct{ op *parkedOp }

// Expire ends the wait as if it had timed out. It does nothing if the wait has ended.
func (p ParkedHandle) Expire() { p.op.expired() }

// ParkWith is like Park, with more options.
func (m *Manager) ParkWith(ctx context.Context, o ParkOptions) ParkedHandle {
	op := &parkedOp{ParkOptions: o, onWake: m.woken, ending: &m.ending}
	op.mu.Lock()
	defer op.mu.Unlock()
	isReady := op.add(o.Partitions) && op.confirmed()
	if !isReady && o.Join != nil {
		// If the round has already ended, no change could wake the fetch, so it must not wait.
		isReady = !o.Round.setWaiter(op) || op.add(o.Join()) && op.confirmed()
	}
	if op.tryFinish(isReady) {
		return ParkedHandle{op}
	}
	stopTimer := m.opts.Timer(o.Timeout, op.expired)
	stopContext := context.AfterFunc(ctx, op.cancelled)
	op.stop = func() {
		stopTimer()
		stopContext()
	}
	return ParkedHandle{op}
}

// add watches more partitions, until one of them is certain to end the operation. The caller holds mu.
func (op *parkedOp) add(partitions []*Partition) (ready bool) {
	watches := make([]parkedWatch, 0, len(partitions))
	for i := 0; i < len(partitions) && (!ready || op.Confirm != nil); i++ {
		watches = append(watches, parkedWatch{op: op, partition: partitions[i], index: op.watching})
		partitions[i].watch(&watches[i], op.audience())
		ready = op.Ready(op.watching) || ready
		op.watching++
	}
	if len(watches) > 0 {
		op.watches = append(op.watches, watches)
	}
	return ready
}

func (op *parkedOp) audience() audience {
	if op.IgnoresAppends {
		return allWatchers
	}
	return logEndWatchers
}

func (op *parkedOp) confirmed() bool { return op.Confirm == nil || op.Confirm() }

// moved checks the operation after a change of this partition. If Confirm may be holding the lock, the check runs on
// another goroutine, and further changes share that goroutine until it has the lock.
func (w *parkedWatch) moved() {
	op := w.op
	op.onWake()
	if op.lockUnlessReading() {
		op.checkAndUnlock(w.ready)
	} else if w.queued.CompareAndSwap(false, true) {
		go func() {
			op.mu.Lock()
			w.queued.Store(false)
			op.checkAndUnlock(w.ready)
		}()
	}
}

func (w *parkedWatch) ready() bool { return w.op.Ready(w.index) }

// moved is called when a clean partition of the fetch's session has become dirty.
func (op *parkedOp) moved() {
	op.onWake()
	if op.lockUnlessReading() {
		op.checkAndUnlock(op.join)
		return
	}
	go func() {
		op.mu.Lock()
		op.checkAndUnlock(op.join)
	}()
}

func (op *parkedOp) join() (ready bool) { return op.add(op.Join()) }

// lockUnlessReading takes mu, or returns false if its holder may be reading the disk.
func (op *parkedOp) lockUnlessReading() bool {
	if op.Confirm != nil {
		return op.mu.TryLock()
	}
	op.mu.Lock()
	return true
}

func (op *parkedOp) checkAndUnlock(check func() (ready bool)) {
	defer op.mu.Unlock()
	if op.finished {
		return
	}
	if ready := check(); ready && op.Confirm != nil {
		go op.confirm()
	} else {
		op.tryFinish(ready)
	}
}

func (op *parkedOp) confirm() {
	op.mu.Lock()
	defer op.mu.Unlock()
	if !op.finished {
		op.tryFinish(op.Confirm())
	}
}

// tryFinish ends the operation if it is ready or the broker is stopping. The caller holds mu.
func (op *parkedOp) tryFinish(ready bool) bool {
	if !ready && !op.ending.Load() {
		return false
	}
	op.finish()
	op.Resume(func() { op.Done(!ready) })
	return true
}

// EndWaits expires all current and future parked operations and remote reads. The broker calls it when it stops.
func (m *Manager) EndWaits() {
	m.ending.Store(true)
	m.readers.stop()
	for _, p := range m.Partitions() {
		p.notify()
	}
}

func (op *parkedOp) expired() {
	op.onWake()
	op.mu.Lock()
	defer op.mu.Unlock()
	if op.finished {
		return
	}
	op.finish()
	op.Resume(func() { op.Done(true) })
}

func (op *parkedOp) cancelled() {
	op.mu.Lock()
	defer op.mu.Unlock()
	if !op.finished {
		op.finish()
	}
}

// finish stops watching and cancels the timer. The caller holds mu.
func (op *parkedOp) finish() {
	op.finished = true
	for _, watches := range op.watches {
		for i := range watches {
			watches[i].partition.unwatch(&watches[i])
		}
	}
	if op.Join != nil {
		op.Round.setWaiter(nil)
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
