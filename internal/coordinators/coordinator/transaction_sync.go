package coordinator

import (
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
)

// A transaction is durable if one of its partitions syncs each append. Each of its steps is then on disk before the
// next begins: the added partitions, the records, the outcome, and the markers. The Complete record needs no sync,
// because a coordinator that loses it only repeats the markers.

// Syncer makes partitions durable on demand.
type Syncer interface {
	// Syncs reports whether a topic syncs each append by itself.
	Syncs(topic string) bool
	// Sync syncs the partitions on their in-sync replicas. It does not block. Unless commit is zero, it can fail with
	// ErrRecordsLost.
	Sync(partitions []kafka.TopicPartition, commit PendingCommit, done func(error))
}

// PendingCommit identifies an open transaction whose records are synced for its commit.
type PendingCommit struct{ ProducerID, StartMs int64 }

// ErrRecordsLost rejects the commit of a durable transaction that is no longer whole. The producer must abort it.
var ErrRecordsLost = fmt.Errorf("%w: a broker crash has lost the transaction's records", txn.ErrAbortable)

// transactionSyncs tracks the syncs that the transactions of a shard still need, by transactional id.
type transactionSyncs struct {
	responses map[string][]func(error)          // has an entry while the id's last record is being synced
	markers   map[string][]kafka.TopicPartition // to be synced before the Complete record
}

func newTransactionSyncs() transactionSyncs {
	return transactionSyncs{responses: map[string][]func(error){}, markers: map[string][]kafka.TopicPartition{}}
}

// await calls done when the last record of an id is synced, or when an attempt has failed.
func (ts transactionSyncs) await(id string, done func(error)) {
	if waiting, syncing := ts.responses[id]; syncing {
		ts.responses[id] = append(waiting, done)
		return
	}
	done(nil)
}

func (ts transactionSyncs) respond(id string, err error) {
	for _, done := range ts.responses[id] {
		done(err)
	}
	delete(ts.responses, id)
}

// unsynced returns those of the candidates that a transaction with the given partitions has to sync.
func (t *Transactions) unsynced(partitions []kafka.TopicPartition, candidates ...kafka.TopicPartition,
) []kafka.TopicPartition {
	syncs := func(tp kafka.TopicPartition) bool { return t.o.Syncer.Syncs(tp.Topic) }
	if t.o.Syncer == nil || !slices.ContainsFunc(partitions, syncs) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(candidates), syncs)
}

// syncState calls next once the last record of an id is as durable as its transaction requires.
func (s *transactionShard) syncState(id string, next func()) {
	own := s.t.unsynced(s.machine.Current(id).Partitions,
		kafka.TopicPartition{Topic: kafka.TransactionsTopic, Partition: s.env.Partition()})
	if len(own) == 0 {
		next()
		return
	}
	s.syncs.responses[id] = nil
	s.sync(id, own, func() {
		next()
		s.syncs.respond(id, nil)
	})
}

// sync retries until the partitions are synced, and then calls next on the loop. It ends when the shard is unloaded.
func (s *transactionShard) sync(id string, partitions []kafka.TopicPartition, next func()) {
	s.t.o.Syncer.Sync(partitions, PendingCommit{}, func(err error) {
		s.env.Do(id, func() *Write {
			if err == nil {
				next()
				return nil
			}
			if s.firstFailure(id) {
				s.t.o.Logger.Info("retrying the sync of a transaction", "transactional id", id, "error", err)
			}
			s.syncs.respond(id, syncError(err))
			s.t.o.Timer(s.t.o.RetryAfter, func() { s.sync(id, partitions, next) })
			return nil
		}, nil)
	})
}

// syncError does not wrap a transient cause, whose error code would mislead a client.
func syncError(cause error) error {
	if errors.Is(cause, ErrRecordsLost) {
		return ErrRecordsLost
	}
	return fmt.Errorf("%w: cannot sync the transaction: %s", ErrNotAvailable, cause.Error())
}

// beginMarkers writes the markers of a transaction for the first time.
func (s *transactionShard) beginMarkers(m txn.Markers) {
	if unsynced := s.t.unsynced(m.Partitions, m.Partitions...); len(unsynced) > 0 {
		s.syncs.markers[m.ID] = unsynced
	}
	s.writeMarkers(m)
}

// completion returns the Complete record of a transaction. If the markers need a sync, it writes the record after that.
func (s *transactionShard) completion(id string) *Write {
	w, unsynced := s.machine.Complete(id), s.syncs.markers[id]
	if w == nil || unsynced == nil {
		return s.write(w)
	}
	s.sync(id, unsynced, func() {
		delete(s.syncs.markers, id)
		s.complete(id)
	})
	return nil
}
