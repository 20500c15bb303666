package sharefetch

import (
	"context"
	"slices"
	"sync"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/coordinators/share/sharestate"
)

// outboxGrace is how long shutdown, or the next load of a share partition, waits for DLQ records that are being sent.
const outboxGrace = time.Second

// outbox holds the pending DLQ records of a share partition, from when they are stored as Archiving until they are
// stored as Archived. It outlives a dropped partition, because members often leave right after rejecting a record. Its
// records are in flight, so the in-flight limit bounds its size.
//
// partition.mu guards it.
type outbox struct {
	p      *partition
	ctx    context.Context // canceled when the outbox closes
	cancel context.CancelFunc

	holds   int // number of pending writes that may add DLQ records
	due     []share.DLQRange
	sending bool
}

// holdOutbox returns the outbox, which stays open until release is called. The caller holds mu, and p is not dropped.
func (p *partition) holdOutbox() *outbox {
	if p.outbox == nil {
		p.outbox = &outbox{p: p}
		p.outbox.ctx, p.outbox.cancel = context.WithCancel(context.Background())
		p.m.outboxes.Store(p.key, p.outbox)
		if p.m.ending.Load() { // the logs are about to close
			p.outbox.cancel()
		}
	}
	p.outbox.holds++
	return p.outbox
}

// release undoes holdOutbox and queues the given ranges. The caller holds mu.
func (o *outbox) release(due []share.DLQRange) {
	o.holds--
	o.due = append(o.due, due...)
	if !o.sending {
		o.proceed()
	}
}

// proceed starts sending the queued DLQ records, or closes the outbox if no more are expected. The caller holds mu.
func (o *outbox) proceed() {
	ranges := o.due
	o.due = nil
	o.sending = len(ranges) > 0 && o.ctx.Err() == nil
	switch {
	case o.sending:
		go o.send(ranges)
	case o.holds == 0:
		o.p.outbox = nil
		o.p.m.outboxes.CompareAndDelete(o.p.key, o)
		o.cancel()
	}
}

func (o *outbox) send(ranges []share.DLQRange) {
	p := o.p
	if err := p.m.DLQ.Send(o.ctx, p.key.Group, p.log, ranges, o.archive); err != nil && o.ctx.Err() == nil {
		p.m.drop(p, replica.ErrNotLeader) // the remaining records are sent after the next load
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	o.proceed()
}

// archive stores the ranges as Archived, and waits for the write.
func (o *outbox) archive(ranges []share.DLQRange) {
	if !o.ownsState() {
		return
	}
	p := o.p
	settled := make(chan struct{})
	p.mu.Lock()
	if o.ctx.Err() == nil { // after cancellation, a reloaded partition may own the state
		p.store(p.machine.Archive(ranges), spawn, func(error) { close(settled) })
	}
	p.mu.Unlock()
	select {
	case <-settled:
	case <-o.ctx.Done():
	}
}

// ownsState reports whether the pending DLQ records still belong to the stored state. Once the members have left, the
// group can be deleted and recreated. Its epochs then restart, so a stale write would not be fenced and would make the
// new group skip records.
func (o *outbox) ownsState() bool {
	p := o.p
	if p.inUse() {
		return true
	}
	hasPending := make(chan bool, 1)
	p.m.Store.Read(p.key, p.leaderEpoch, func(state sharestate.State, err error) {
		hasPending <- err == nil && slices.ContainsFunc(state.Batches, func(b sharestate.Batch) bool {
			return b.Delivery == sharestate.Archiving
		})
	})
	select {
	case owns := <-hasPending:
		return owns
	case <-o.ctx.Done():
		return false
	}
}

// await waits for the outbox to finish, and cancels it after outboxGrace. The outbox starts no write after that.
func (o *outbox) await() {
	stop := o.p.m.Timer(outboxGrace, func() {
		o.p.mu.Lock()
		defer o.p.mu.Unlock()
		o.cancel()
	})
	defer stop()
	<-o.ctx.Done()
}

// afterOutbox runs the callback once the share partition's previous outbox, if any, has closed, so that a reload does
// not send the same DLQ records again. It does not block.
func (m *Manager) afterOutbox(k sharestate.Key, load func()) {
	o, busy := m.outboxes.Load(k)
	if !busy {
		load()
		return
	}
	go func() {
		o.(*outbox).await()
		load()
	}()
}

func (m *Manager) closeOutboxes() {
	var all sync.WaitGroup
	for _, o := range m.outboxes.Range {
		all.Go(o.(*outbox).await)
	}
	all.Wait()
}
