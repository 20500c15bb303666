package coordinator

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"tidemark/record"
)

// run runs a command and buffers its write, to share a batch with neighboring commands. If the command could depend on
// a buffered write, the buffer is flushed first.
func (p *partition[S]) run(c Command[S]) {
	if c.Key == "" || p.open.keys[c.Key] {
		p.flush()
	}
	w := c.Run(p.shard)
	switch {
	case w == nil && (c.Immediate || c.Done == nil):
		notify(c.Done, nil)
	case w == nil:
		p.completeRead(c.Done)
	case !w.batchable():
		p.flush()
		p.append([]openWrite{{w, c.Done}})
	default:
		if p.open.sizeBytes+w.sizeBytes() > maxSharedBatchBytes {
			p.flush()
		}
		p.open.add(c.Key, w, c.Done)
		if c.Key == "" {
			p.flush()
		}
	}
}

// completeRead ends a command that has written nothing. It may have read the effects of earlier writes, so it completes
// with the last of them.
func (p *partition[S]) completeRead(done func(error)) {
	if len(p.waiting) == 0 {
		done(nil)
		return
	}
	p.waiting = append(p.waiting, waitingCommand{last: p.waiting[len(p.waiting)-1].last, read: true, done: done,
		deadline: p.now().Add(p.o.WriteTimeout)})
	p.armReplicationTimer()
}

// execute runs a command that the shard initiated.
func (p *partition[S]) execute(key string, run func() *Write, done func(error)) {
	p.run(Command[S]{Key: key, Run: func(S) *Write { return run() }, Done: done, Immediate: true})
}

// maxSharedBatchBytes limits the size of a batch that combines the writes of several commands.
const maxSharedBatchBytes = 256 << 10

// batchable reports whether a write may share a batch with others. Transactional writes may not, because a batch has
// only one producer.
func (w *Write) batchable() bool { return !w.Transactional && w.Marker == nil }

// sizeBytes estimates the size of a write's records in a batch.
func (w *Write) sizeBytes() int {
	const overhead = 20 // bytes per record, besides its key and value
	n := 0
	for i := range w.Records {
		n += len(w.Records[i].Key) + len(w.Records[i].Value) + overhead
	}
	return n
}

// openWrites buffers the writes that have not been appended yet. They are not applied to the shard either, so a failed
// append needs no rollback. This is safe because their keys differ, and the buffer is flushed before any command that
// could depend on them.
type openWrites struct {
	writes    []openWrite
	keys      map[string]bool
	sizeBytes int
}

type openWrite struct {
	*Write
	done func(error)
}

func (o *openWrites) add(key string, w *Write, done func(error)) {
	o.writes = append(o.writes, openWrite{w, done})
	o.keys[key] = true
	o.sizeBytes += w.sizeBytes()
}

// flush appends the open writes, as one batch. If that is too large for the log, each becomes a batch of its own.
func (p *partition[S]) flush() {
	if len(p.open.writes) == 0 {
		return
	}
	p.append(p.open.writes)
	clear(p.open.writes)
	clear(p.open.keys)
	p.open.writes = p.open.writes[:0]
	p.open.sizeBytes = 0
}

// append appends writes as one batch, applies them to the shard and queues them to wait for the high watermark. On
// error they all fail. If there are several writes, each must be batchable.
func (p *partition[S]) append(writes []openWrite) {
	base, last, err := p.appendBatch(writes)
	if errors.Is(err, ErrCannotWrite) && len(writes) > 1 {
		for i := range writes {
			p.append(writes[i : i+1])
		}
		return
	}
	if err != nil {
		for _, w := range writes {
			notify(w.done, err)
		}
		return
	}
	deadline := p.now().Add(p.o.WriteTimeout)
	for _, w := range writes {
		p.apply(w.Write, base)
		base += int64(len(w.Records))
		p.waiting = append(p.waiting, waitingCommand{last: last, committed: w.Committed, done: w.done, deadline: deadline})
	}
	p.completeReplicated()
}

func (p *partition[S]) appendBatch(writes []openWrite) (base, last int64, err error) {
	batch, err := p.batch(writes)
	if err != nil {
		return -1, -1, err
	}
	first := writes[0]
	base, last, err = p.log.Append(batch, AppendOptions{Verification: first.Verification,
		TransactionVersion: first.TransactionVersion, Ends: first.Ends})
	if err != nil {
		err = appendError(err)
	}
	return base, last, err
}

// batch encodes writes as a record batch, which is valid until the next call.
func (p *partition[S]) batch(writes []openWrite) ([]byte, error) {
	nowMs := p.now().UnixMilli()
	o := record.DefaultBuilderOptions()
	first := writes[0]
	if !first.batchable() {
		o.Transactional = true
		o.ProducerID = first.ProducerID
		o.ProducerEpoch = first.ProducerEpoch
	}
	if first.Marker != nil {
		return record.EndTxnMarker(o, nowMs, *first.Marker)
	}
	o.Codec = p.o.Codec
	b := &p.builder
	defer func() {
		if b.SizeBytes() > maxSharedBatchBytes {
			*b = record.Builder{} // large batches are rare, so release the buffer
		}
	}()
	b.Reset(o)
	for _, w := range writes {
		for _, r := range w.Records {
			if err := b.Append(nowMs, r.Key, r.Value, nil); err != nil {
				return nil, fmt.Errorf("%w: %w", ErrCannotWrite, err)
			}
		}
	}
	return b.Bytes(), nil
}

func (p *partition[S]) apply(w *Write, base int64) {
	switch {
	case w.Apply != nil:
		w.Apply(base)
	case w.Marker != nil:
		p.shard.ReplayMarker(w.ProducerID, w.ProducerEpoch, w.Marker.Commit)
	default:
		p.replayOwn(w, base)
	}
}

// replayOwn applies a write by replaying its records, the first of which has the offset base. A shard must understand
// its own records, so an error is a bug.
func (p *partition[S]) replayOwn(w *Write, base int64) {
	nowMs := p.now().UnixMilli()
	r := ReplayedRecord{Timestamp: nowMs, ProducerID: -1, ProducerEpoch: -1}
	if w.Transactional {
		r.ProducerID = w.ProducerID
		r.ProducerEpoch = w.ProducerEpoch
	}
	for i, written := range w.Records {
		r.Offset = base + int64(i)
		r.Key = written.Key
		r.Value = written.Value
		if err := p.shard.Replay(r); err != nil {
			panic(fmt.Sprintf("%s-%d: own record at %d cannot be replayed: %v", p.o.Topic, p.env.partition, r.Offset, err))
		}
	}
}

// completeReplicated completes the writes that are below the high watermark.
func (p *partition[S]) completeReplicated() {
	highWatermark := p.log.HighWatermark()
	n := 0
	for n < len(p.waiting) && p.waiting[n].last < highWatermark {
		w := p.waiting[n]
		n++
		if w.committed != nil {
			w.committed()
		}
		notify(w.done, nil)
	}
	p.waiting = append(p.waiting[:0], p.waiting[n:]...)
	first := int64(math.MaxInt64)
	if len(p.waiting) > 0 {
		first = p.waiting[0].last
	}
	p.firstWaiting.Store(first)
	p.armReplicationTimer()
	p.onLogChange() // the watcher may have missed a high watermark change before firstWaiting was updated
}

// onLogChange is the log's watch callback. It wakes the event loop when the high watermark passes a waiting write.
func (p *partition[S]) onLogChange() {
	if first := p.firstWaiting.Load(); first == math.MaxInt64 || p.log.HighWatermark() <= first {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != unloaded {
		p.enqueue(p.completeReplicated)
	}
}

// expireWaiting fails the writes that were not replicated in time. They stay in the log and may still be replicated
// later.
func (p *partition[S]) expireWaiting() {
	now := p.now()
	for i := range p.waiting {
		w := &p.waiting[i]
		if w.deadline.After(now) {
			break
		}
		notify(w.done, fmt.Errorf("%w: not replicated in time", ErrNotAvailable))
		w.done = nil
	}
	p.waiting = slices.DeleteFunc(p.waiting, func(w waitingCommand) bool { return w.read && w.done == nil })
	p.armReplicationTimer()
}

// armReplicationTimer sets the timer for the first write that has not completed yet.
func (p *partition[S]) armReplicationTimer() {
	for _, w := range p.waiting {
		if w.done != nil {
			p.timers.set(replicationTimer, w.deadline)
			return
		}
	}
	p.timers.remove(replicationTimer)
}

// replicationTimer is the key of the runtime's own timer; shards do not use keys that begin with a zero byte.
const replicationTimer = "\x00replication"
