package commitlog

import (
	"cmp"
	"time"

	"tidemark/internal/storage/commitlog/internal/replay"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/commitlog/validation"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Producer returns the state of a producer, or false if the producer is unknown.
func (l *Log) Producer(id int64) (e producerstate.Entry, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writer.producers.Get(id)
}

// ConfigureProducers changes [Options.ProducerIDExpirationMs] and [Options.VerifyTransactions] of an open log.
func (l *Log) ConfigureProducers(expirationMs int64, verify bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	expirationMs = cmp.Or(expirationMs, defaultProducerExpirationMs)
	amend(&l.settings, func(s *settings) {
		s.producerExpirationMs = expirationMs
		s.verifyTransactions = verify
	})
	l.writer.producers.SetExpiration(expirationMs)
}

// ActiveProducers returns the known producers, in snapshot order.
func (l *Log) ActiveProducers() []producerstate.Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writer.producers.ActiveProducers()
}

// CountProducers returns the result of [producerstate.Manager.Count].
func (l *Log) CountProducers() (n int, txnWrittenMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writer.producers.Count()
}

// ExpireProducers removes producers that have been idle too long and have no open transaction. It returns their number.
func (l *Log) ExpireProducers(now time.Time) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writer.producers.Expire(l.ExpiryTime(now).UnixMilli())
}

// LastRecords returns the last data batch of each known producer, by producer id.
func (l *Log) LastRecords() map[int64]logview.LastRecord {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make(map[int64]logview.LastRecord, l.writer.producers.Len())
	for _, e := range l.writer.producers.ActiveProducers() {
		last, _ := e.LastBatch()
		out[e.ProducerID] = logview.LastRecord{Offset: last.LastOffset, Epoch: e.ProducerEpoch}
	}
	return out
}

// newProducers returns an empty producer state that can load the given snapshots.
func (r *Reader) newProducers(fsys vfs.FS, snapshots []int64) *producerstate.Manager {
	return producerstate.New(producerstate.Options{
		FS: fsys, Dir: r.Dir(), Topic: r.o.Topic, Partition: r.o.Partition,
		ExpirationMs: r.settings.Load().producerExpirationMs, Logger: r.o.Logger,
	}, snapshots)
}

// newReplayer returns a replayer that marks undecided transactions in this log.
func (r *Reader) newReplayer(producers *producerstate.Manager) *replay.Replayer {
	replayer := &replay.Replayer{Producers: producers, Logger: r.o.Logger, MarkUndecided: r.markUndecided}
	if !r.HasPeers() { // a replica leaves expiry to [Log.ExpireProducers], which does not rely on its own clock alone
		replayer.NowMs = r.now()
	}
	return replayer
}

// producerUpdate checks a batch against the state of its producer. It returns nil if the batch has no producer id.
func (l *Log) producerUpdate(b producerstate.Batch, o AppendOptions) (*producerstate.Update, error) {
	if b.ProducerID < 0 {
		return nil, nil
	}
	unverified := b.Transactional && !b.Control && !o.VerifiedTransaction && o.Origin != OriginRaft
	if unverified && l.settings.Load().verifyTransactions && l.opensTransaction(b) {
		return nil, validation.Reject(ErrInvalidTxnState, "Record was not part of an ongoing transaction")
	}
	if b.Marker != nil {
		b.Marker.TransactionVersion = o.TransactionVersion
	}
	update := l.writer.producers.Begin(producerOrigin(o.Origin))
	if err := update.Add(b); err != nil {
		return nil, err
	}
	return update, nil
}

// opensTransaction reports whether a batch would begin a transaction in this partition. A batch with an old epoch does
// not count, so that it is rejected for its epoch instead.
func (l *Log) opensTransaction(b producerstate.Batch) bool {
	e, known := l.writer.producers.Get(b.ProducerID)
	return !known || b.ProducerEpoch > e.ProducerEpoch ||
		b.ProducerEpoch == e.ProducerEpoch && e.CurrentTxnFirstOffset < 0
}

func producerOrigin(o Origin) producerstate.Origin {
	switch o {
	case OriginCoordinator:
		return producerstate.Coordinator
	case OriginRaft:
		return producerstate.RaftLeader
	default:
		return producerstate.Client
	}
}

func (l *Log) completeTxn(s *segment.Segment, done producerstate.CompletedTxn) error {
	if done.Aborted {
		if err := s.AppendAborted(replay.AbortedTxn(done, l.writer.producers.LastStableOffset(done))); err != nil {
			return err
		}
	}
	return l.writer.producers.CompleteTxn(done)
}

func (l *Log) readSnapshot(offset int64) ([]producerstate.Entry, bool) {
	return producerstate.ReadSnapshot(l.o.FS, l.Dir(), offset)
}
