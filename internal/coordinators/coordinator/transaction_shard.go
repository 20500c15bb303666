package coordinator

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/producerstate"
)

// transactionShard is one partition of __transaction_state. It implements [Shard].
type transactionShard struct {
	t       *Transactions
	env     *Env
	machine *txn.StateMachine
	// stuck holds the ids whose current step has failed and was logged. Its retries are silent.
	stuck map[string]bool
	syncs transactionSyncs
	// beginsFrom is the time from which transactions v2 may begin; see handoverEnd.
	beginsFrom time.Time
}

// Timer keys. All but expiryTimer are prefixes for a transactional id.
const (
	expiryTimer   = "expire"
	deadlineTimer = "deadline " // aborts an open transaction when it times out
	retryTimer    = "retry "    // retries the markers or the completion record
)

// tombstoneBatchBytes is how large a batch of tombstones may become.
//
// Kafka's TransactionStateManager uses the same size.
const tombstoneBatchBytes = 16 << 10

func (s *transactionShard) nowMs() int64 { return s.env.Now().UnixMilli() }

func (s *transactionShard) Replay(r ReplayedRecord) error {
	err := s.machine.Replay(r.Key, r.Value)
	if errors.Is(err, txn.ErrUnknownKey) {
		s.t.o.Logger.Warn("transaction log record has an unknown key", "partition", s.env.Partition(),
			"offset", r.Offset, "error", err)
		return nil
	}
	return err
}

// ReplayMarker does nothing, because __transaction_state holds no transactional batches.
func (s *transactionShard) ReplayMarker(int64, int16, bool) {}

func (s *transactionShard) Loaded() {
	s.beginsFrom = s.handoverEnd()
	for _, m := range s.machine.Loaded(s.nowMs()) {
		s.syncState(m.ID, func() { s.beginMarkers(m) })
	}
	for _, id := range s.machine.OngoingIDs() {
		s.watchDeadline(id)
	}
	s.env.SetTimer(expiryTimer, s.env.Now().Add(s.t.o.ExpireEvery))
}

func (s *transactionShard) Unloaded() {
	for id := range s.syncs.responses {
		s.syncs.respond(id, ErrNotCoordinator)
	}
}

func (s *transactionShard) Timeout(key string) {
	if key == expiryTimer {
		s.expire()
		return
	}
	if id, ok := strings.CutPrefix(key, deadlineTimer); ok {
		s.abortTimedOut(id)
		return
	}
	if id, ok := strings.CutPrefix(key, retryTimer); ok {
		if m, ok := s.machine.PendingMarkers(id); ok {
			s.writeMarkers(m)
		}
	}
}

// rejection returns the error for a request of a producer that the state machine has answered with err.
func (s *transactionShard) rejection(id string, p txn.Producer, err error) error {
	return s.retryIfStale(s.machine.ExplainRejection(id, p, err))
}

// write converts the state machine's write for the runtime.
func (s *transactionShard) write(w *txn.Write) *Write {
	if w == nil {
		return nil
	}
	return &Write{Records: w.Records, Apply: func(int64) { s.machine.Apply(w) }, Committed: func() {
		s.syncState(w.IDs()[0], func() { s.committed(w) }) // only tombstones come with several ids
	}}
}

func (s *transactionShard) committed(w *txn.Write) {
	for _, m := range s.machine.Committed(w, s.nowMs()) {
		s.beginMarkers(m)
	}
	for _, id := range w.IDs() {
		delete(s.stuck, id)
		s.watchDeadline(id)
	}
}

// firstFailure records that a step of a transaction has failed, and reports whether it is the first failure.
func (s *transactionShard) firstFailure(id string) bool {
	known := s.stuck[id]
	s.stuck[id] = true
	return !known
}

// watchDeadline sets the timer that aborts an open transaction.
//
// Kafka checks every transaction.abort.timed.out.transaction.cleanup.interval.ms, so it may abort up to 10 s later.
func (s *transactionShard) watchDeadline(id string) {
	ms, open := s.machine.Deadline(id)
	if !open {
		s.env.StopTimer(deadlineTimer + id)
		return
	}
	s.env.SetTimer(deadlineTimer+id, time.UnixMilli(ms+1)) // a transaction times out only after its deadline
}

func (s *transactionShard) abortTimedOut(id string) {
	now := s.nowMs()
	var rejected error
	s.env.Run(func() *Write {
		var w *txn.Write
		w, rejected = s.machine.AbortTimedOut(id, now)
		return s.write(w)
	}, func(err error) {
		if err = cmp.Or(err, rejected); err == nil {
			return
		}
		if s.firstFailure(id) {
			s.t.o.Logger.Warn("cannot abort a timed-out transaction; retrying", "transactional id", id, "error", err)
		}
		s.env.SetTimer(deadlineTimer+id, s.env.Now().Add(s.t.o.RetryAfter))
	})
	if ms, open := s.machine.Deadline(id); open && ms >= now {
		s.watchDeadline(id) // the timer fired before the deadline
	}
}

func (s *transactionShard) expire() {
	s.env.SetTimer(expiryTimer, s.env.Now().Add(s.t.o.ExpireEvery))
	for _, w := range s.machine.Expire(s.nowMs(), tombstoneBatchBytes) {
		s.env.Run(func() *Write { return s.write(w) }, func(err error) {
			if err != nil {
				s.t.o.Logger.Warn("cannot expire transactional ids", "partition", s.env.Partition(), "error", err)
			}
		})
	}
}

// writeMarkers writes the missing markers of a prepared transaction, and then completes it.
func (s *transactionShard) writeMarkers(m txn.Markers) {
	s.env.StopTimer(retryTimer + m.ID)
	var existing, gone []kafka.TopicPartition
	for _, tp := range m.Partitions {
		if s.exists(tp) {
			existing = append(existing, tp)
			continue
		}
		s.t.o.Logger.Info("skipping the transaction marker for a deleted partition",
			"transactional id", m.ID, "partition", tp)
		gone = append(gone, tp)
	}
	if len(gone) > 0 {
		s.machine.MarkersWritten(m.ID, m.Producer, gone...)
	}
	if len(existing) == 0 {
		s.complete(m.ID)
		return
	}
	marker := Marker{Producer: m.Producer, Commit: m.Commit, CoordinatorEpoch: s.env.LeaderEpoch(), Version: m.Version}
	write := s.t.o.Markers.Write
	if s.syncs.markers[m.ID] {
		write = s.t.writeSyncedMarkers
	}
	write(marker, existing, func(errs []error) {
		s.env.Do(m.ID, func() *Write { return s.marked(m, existing, errs) }, func(err error) { s.retryOnError(m.ID, err) })
	})
}

func (s *transactionShard) exists(tp kafka.TopicPartition) bool {
	topic := s.t.o.Image().Topic(tp.Topic)
	return topic != nil && topic.Partition(tp.Partition) != nil
}

// marked records the written markers and, after the last one, completes the transaction.
//
// If a partition has a later producer epoch, the transaction has already ended there. Kafka abandons such a transaction
// and leaves its id blocked until the next load.
func (s *transactionShard) marked(m txn.Markers, partitions []kafka.TopicPartition, errs []error) *Write {
	var coordinatorFenced *producerstate.TransactionCoordinatorFencedError
	var producerFenced *producerstate.InvalidProducerEpochError
	var ended []kafka.TopicPartition
	for i, tp := range partitions {
		switch err := errs[i]; {
		case err == nil:
			ended = append(ended, tp)
		case errors.As(err, &producerFenced), errors.Is(err, kerr.InvalidProducerEpoch):
			s.t.o.Logger.Warn("transaction marker rejected: the partition has a newer producer epoch",
				"transactional id", m.ID, "partition", tp, "error", err)
			ended = append(ended, tp)
		case errors.As(err, &coordinatorFenced), errors.Is(err, kerr.TransactionCoordinatorFenced):
			s.t.o.Logger.Warn("the partition has a newer coordinator epoch; no more transaction markers are sent",
				"transactional id", m.ID, "partition", tp, "error", err)
			s.machine.MarkersWritten(m.ID, m.Producer, ended...)
			return nil
		case kerr.IsRetriable(err): // expected during a leader failover
		case s.firstFailure(m.ID):
			s.t.o.Logger.Info("retrying a transaction marker", "transactional id", m.ID, "partition", tp, "error", err)
		}
	}
	if len(ended) < len(partitions) {
		s.retry(m.ID)
	}
	if !s.machine.MarkersWritten(m.ID, m.Producer, ended...) {
		return nil
	}
	return s.write(s.machine.Complete(m.ID))
}

// complete closes a transaction once every partition has its marker.
func (s *transactionShard) complete(id string) {
	s.env.Do(id, func() *Write { return s.write(s.machine.Complete(id)) }, func(err error) { s.retryOnError(id, err) })
}

// retryOnError schedules another attempt to complete a transaction if a write has failed. That includes
// ErrNotCoordinator, because a broker that tries to step aside may stay the leader. Any goroutine may call it.
func (s *transactionShard) retryOnError(id string, err error) {
	if err == nil {
		return
	}
	s.env.Do(id, func() *Write {
		s.retry(id)
		return nil
	}, nil)
}

func (s *transactionShard) retry(id string) {
	s.env.SetTimer(retryTimer+id, s.env.Now().Add(s.t.o.RetryAfter))
}
