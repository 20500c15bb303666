package sharefetch

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
)

// partition is one share partition on its leader.
type partition struct {
	m           *Manager
	group       *group
	key         sharestate.Key
	log         *replica.Partition
	leaderEpoch int32
	watcher     replica.Watcher
	// wakes counts the calls of wake that serve has not handled yet. The call that raises it from 0 starts serve.
	wakes atomic.Int32

	// acquireMu keeps two fetches from reading the same records. Only they take it, before mu.
	acquireMu locks.Mutex

	// mu is never held during a read of the log, because acknowledgements and leader changes need it.
	mu         locks.Mutex
	machine    *share.Partition // nil until it is loaded
	stateEpoch int32
	dropped    error         // why the partition was unloaded; nil while it is in use
	queue      []*Fetch      // waiting fetches, in arrival order
	stopTimer  func()        // stops the lock timer; nil if it is not set
	timerAt    int64         // when the lock timer fires, on the clock of Manager.nowMs
	outbox     *outbox       // nil while no DLQ record is in progress
	buffer     *remoteBuffer // nil unless remote records were read recently
}

// load initializes the partition from its stored state. A new group's start offset is stored before any record is
// delivered. Otherwise the next load would choose a later one, and skip the records in between.
func (p *partition) load(state sharestate.State, err error) {
	_, err = storeError(err)
	if err == nil && state.StartOffset < 0 {
		if state.StartOffset, err = p.firstOffset(); err == nil {
			err = p.storeStart(state)
		}
	}
	var machine *share.Partition
	if err == nil {
		machine, err = share.Restore(state.StartOffset, state.Batches)
	}
	if err != nil {
		p.m.drop(p, err)
		return
	}
	c := p.m.Config(p.key.Group)
	p.mu.Lock()
	p.machine = machine
	p.stateEpoch = state.StateEpoch
	if pending := machine.PendingDLQ(shareConfig(&c)); len(pending) > 0 && p.dropped == nil {
		p.holdOutbox().release(pending)
	}
	p.mu.Unlock()
	p.wake()
}

// storeStart stores a new start offset, and waits for the write. It outlasts an outage of the share coordinator while
// members wait for the partition, because another load would skip the records that arrive meanwhile.
func (p *partition) storeStart(state sharestate.State) error {
	state.LeaderEpoch = p.leaderEpoch
	state.DeliveryCompleteCount = 0
	written := make(chan error, 1)
	for {
		p.m.Store.Write(p.key, state, func(err error) { written <- err })
		_, err := storeError(<-written)
		if !errors.Is(err, coordinator.ErrNotAvailable) || !p.inUse() || p.m.ending.Load() {
			return err
		}
	}
}

func (p *partition) inUse() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.dropped == nil
}

// firstOffset applies share.auto.offset.reset.
func (p *partition) firstOffset() (int64, error) {
	switch c := p.m.Config(p.key.Group); {
	case c.FromEarliest:
		return offsetAt(p.log, replica.Earliest)
	case c.FromAgo != nil:
		return offsetAt(p.log, max(0, p.m.Clock().Add(-*c.FromAgo).UnixMilli()))
	}
	return offsetAt(p.log, replica.Latest)
}

// offsetAt looks up the offset for a timestamp. It may wait for remote storage, except for Earliest and Latest.
func offsetAt(log *replica.Partition, timestamp int64) (int64, error) {
	q := replica.OffsetQuery{Timestamp: timestamp, LeaderEpoch: replica.NoEpoch, Replica: replica.Consumer,
		Isolation: commitlog.ReadUncommitted}
	found, err := log.ListOffset(q)
	if errors.Is(err, commitlog.ErrRemote) {
		found.Offset, err = remoteOffsetAt(log, q)
	}
	if err == nil && found.Offset < 0 {
		err = replica.ErrOffsetNotAvailable // the log has no record at or after the timestamp yet
	}
	return found.Offset, err
}

// Acknowledge applies a member's well-formed acks for one partition. done is called once, when they are stored or have
// failed: before Acknowledge returns, or through resume.
//
// Errors: replica.ErrUnknownPartition if no member has fetched the partition from this leader, *kafka.Rejection, or an
// error from storeError.
func (s *Session) Acknowledge(id kafka.TopicIDPartition, acks []share.Ack, resume Resume, done func(error)) {
	p := s.m.loaded(s, id)
	if p == nil {
		done(replica.ErrUnknownPartition)
		return
	}
	var start int64 // offsets below start are not counted, because a client can acknowledge any number of them
	p.change(func(c share.Config) (*share.Write, error) {
		start = p.machine.Start()
		return p.machine.Acknowledge(s.member, acks, c, s.m.nowMs())
	}, resume, func(err error) {
		if err == nil {
			s.m.Counts.count(acks, start)
		}
		done(err)
	})
}

// count adds the acknowledgements at or above start to the totals.
func (c *Counts) count(acks []share.Ack, start int64) {
	var sums [len(c.Acknowledged)]int64
	for _, a := range acks {
		if len(a.Types) == 1 {
			sums[a.Types[0]] += max(0, a.Last-max(a.First, start)+1)
			continue
		}
		for _, ackType := range a.Types {
			sums[ackType]++
		}
	}
	for ackType, n := range sums {
		c.Acknowledged[ackType].Add(n)
	}
}

func (p *partition) release(member string, resume Resume, done func(error)) {
	p.change(func(c share.Config) (*share.Write, error) { return p.machine.ReleaseAll(member, c), nil }, resume, done)
}

// expire releases the records whose locks have expired.
func (p *partition) expire() {
	p.change(func(c share.Config) (*share.Write, error) {
		p.stopLockTimer()
		w := p.machine.Expire(c, p.m.nowMs())
		for i := 0; w != nil && i < len(w.Batches); i++ {
			p.m.Counts.Expired.Add(w.Batches[i].Last - w.Batches[i].First + 1)
		}
		return w, nil
	}, spawn, func(err error) {
		if err != nil {
			p.m.Logger.Debug("expired record locks were not stored", "group", p.key.Group,
				"partition", p.log.Name().String(), "error", err)
		}
	})
	p.wake()
}

// change runs a command of the state machine under mu, and stores its write.
func (p *partition) change(command func(share.Config) (*share.Write, error), resume Resume, done func(error)) {
	c := p.m.Config(p.key.Group)
	p.mu.Lock()
	if p.machine == nil || p.dropped != nil {
		p.mu.Unlock()
		done(replica.ErrUnknownPartition)
		return
	}
	w, err := command(shareConfig(&c))
	p.armLockTimer()
	if w == nil {
		p.mu.Unlock()
		done(err)
		return
	}
	defer p.mu.Unlock()
	p.store(w, resume, done)
}

// store begins a write. The caller holds mu to keep writes in order, because each one replaces the stored start offset
// and DeliveryCompleteCount.
func (p *partition) store(w *share.Write, resume Resume, done func(error)) {
	w.StateEpoch = p.stateEpoch
	w.LeaderEpoch = p.leaderEpoch
	if w.HasDLQRanges() {
		p.holdOutbox()
	}
	p.m.Store.Write(p.key, w.State, func(err error) {
		resume(func() { done(p.settle(w, err)) }) // this callback must not block, and settle takes locks
	})
}

// settle applies the result of a write, and returns the error for the member.
func (p *partition) settle(w *share.Write, err error) error {
	outdated, err := storeError(err)
	if outdated {
		p.m.drop(p, replica.ErrNotLeader)
	}
	p.mu.Lock()
	var due []share.DLQRange
	if !outdated {
		due = p.machine.ApplyWriteResult(w, err == nil)
	}
	if w.HasDLQRanges() {
		p.outbox.release(due)
	}
	p.armLockTimer()
	waits := len(p.queue) > 0
	p.mu.Unlock()
	if waits {
		p.wake()
	}
	return err
}

// armLockTimer makes the timer fire no later than the first lock expires. It leaves an earlier timer alone, so a busy
// share partition sets its timer about once per lock duration. The caller holds mu.
func (p *partition) armLockTimer() {
	at, locked := p.machine.Deadline()
	firesInTime := p.stopTimer != nil && p.timerAt <= at
	if !locked || firesInTime || p.dropped != nil || p.m.ending.Load() {
		return
	}
	p.stopLockTimer()
	p.timerAt = at
	p.stopTimer = p.m.Timer(time.Duration(at-p.m.nowMs())*time.Millisecond, p.expire)
}

func (p *partition) stopLockTimer() {
	if p.stopTimer != nil {
		p.stopTimer()
		p.stopTimer = nil
	}
}

func (p *partition) enqueue(f *Fetch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queue = append(p.queue, f); len(p.queue) == 1 {
		p.log.Watch(&p.watcher)
	}
}

func (p *partition) dequeue(f *Fetch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.queue, f); i >= 0 {
		p.queue = slices.Delete(p.queue, i, i+1)
	}
	if len(p.queue) == 0 {
		p.log.Unwatch(&p.watcher)
	}
}

// wake lets the waiting fetches try again. It takes no lock and does not block.
func (p *partition) wake() {
	if p.wakes.Add(1) == 1 {
		go p.serve()
	}
}

// serve retries the waiting fetches in arrival order, until no records are left.
func (p *partition) serve() {
	var queue []*Fetch
	for seen := p.wakes.Load(); seen > 0; seen = p.wakes.Add(-seen) {
		p.mu.Lock()
		queue = append(queue[:0], p.queue...)
		p.mu.Unlock()
		exhausted := false
		for _, f := range queue {
			if !exhausted {
				_, bytes, err := p.offer(f, 0, replica.AnyData, nil)
				exhausted = bytes == 0 && err == nil
			}
			if !exhausted || f.MinBytes <= 0 { // without MinBytes, a fetch can complete with no records
				f.retry()
			}
		}
	}
}

func (p *partition) wasLoaded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.machine != nil
}
