package replica

import (
	"math"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/producerstate"
	"tidemark/record"
)

// maxRejectedProducers limits the memory of a partition that rejects writes for a long time.
const maxRejectedProducers = 1024

// rejectedBatches remembers each idempotent producer's earliest batch that got ErrBehindTier. A producer that the log
// does not know may start at any sequence number, so a pipelined batch could otherwise overtake the rejected one.
type rejectedBatches struct {
	pending atomic.Bool // the map is not empty; readable without the lock

	mu    locks.Mutex
	first map[int64]batchPosition // by producer id
}

type batchPosition struct {
	epoch    int16
	sequence int32
}

func positionOf(b record.Batch) batchPosition {
	return batchPosition{b.ProducerEpoch(), b.BaseSequence()}
}

// after reports whether a is later than b in the same producer epoch. Sequence numbers wrap around.
func (a batchPosition) after(b batchPosition) bool {
	distance := (a.sequence - b.sequence) & math.MaxInt32
	return a.epoch == b.epoch && distance > 0 && distance < math.MaxInt32/2
}

func isSequenced(b record.Batch) bool {
	return len(b) >= record.HeaderSize && b.ProducerID() >= 0 && b.BaseSequence() >= 0
}

func (r *rejectedBatches) add(b record.Batch) {
	if !isSequenced(b) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	first, found := r.first[b.ProducerID()]
	if found && positionOf(b).after(first) {
		return
	}
	if r.first == nil || !found && len(r.first) >= maxRejectedProducers {
		r.first = map[int64]batchPosition{} // the producers that are still alive add themselves again when they retry
	}
	r.first[b.ProducerID()] = positionOf(b)
	r.pending.Store(true)
}

// check rejects a batch that would overtake a rejected one, with the error that a known producer would get.
func (r *rejectedBatches) check(p *Partition, log *commitlog.Log, b record.Batch) error {
	if !r.pending.Load() || !isSequenced(b) {
		return nil
	}
	_, known := log.Producer(b.ProducerID())
	r.mu.Lock()
	defer r.mu.Unlock()
	first, found := r.first[b.ProducerID()]
	if known || !found || !positionOf(b).after(first) {
		return nil
	}
	err := &producerstate.OutOfOrderSequenceError{Sequence: b.BaseSequence(), LastSequence: first.sequence - 1,
		Epoch: first.epoch, KnownEpoch: first.epoch}
	err.Topic, err.Partition, err.ProducerID, err.Offset = p.Topic, p.ID, b.ProducerID(), log.EndOffset()
	return err
}

// forget drops the producer of an accepted batch, because the log checks its sequence numbers from now on.
func (r *rejectedBatches) forget(b record.Batch) {
	if !r.pending.Load() || !isSequenced(b) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.first, b.ProducerID())
	r.pending.Store(len(r.first) > 0)
}

// clear is called when the leader changes, because producers then retry elsewhere.
func (r *rejectedBatches) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.first = nil
	r.pending.Store(false)
}
