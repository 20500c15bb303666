package coordinator

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// TransactionsOptions configures the transaction coordinator. Router, MayBeStale, Syncer, CheckEpochs, Go, Logger and
// Loaded are optional.
type TransactionsOptions struct {
	Machine txn.Options
	// Image returns the newest metadata. The coordinator needs it for the partition count of __transaction_state, and
	// to skip markers for deleted partitions.
	Image   func() *metadata.Image
	Markers MarkerWriter
	Router  *Router // for AddOrVerify; nil on a single node
	Clock   func() time.Time
	Timer   replica.Timer
	Syncer  Syncer
	// MayBeStale reports whether this broker may have been replaced as a coordinator without knowing it.
	MayBeStale func() bool
	// CheckEpochs looks up a producer id in all partitions; see txn.StateMachine.Unchecked. It must not block.
	CheckEpochs func(producerID int64, done func(txn.EpochCheck))
	// ExpireEvery is the interval of the check for expired ids
	// (transaction.remove.expired.transaction.cleanup.interval.ms).
	ExpireEvery time.Duration
	// RetryAfter is the delay before a failed write is retried.
	RetryAfter   time.Duration
	WriteTimeout time.Duration // replication timeout
	// AddPartitionsBackoff and AddPartitionsTimeout are the retry interval and the time limit for a produce request that
	// waits for the previous transaction (add.partitions.to.txn.retry.backoff.ms,
	// add.partitions.to.txn.retry.backoff.max.ms).
	AddPartitionsBackoff, AddPartitionsTimeout time.Duration
	LoadBytes                                  int // read size during loading
	Go                                         func(task func())
	Logger                                     *slog.Logger
	Loaded                                     func(partition int32, records int, took time.Duration)
}

// Transactions is the transaction coordinator of this broker. Its methods return immediately; done is called once, on
// any goroutine, and must not block.
type Transactions struct {
	o       TransactionsOptions
	runtime *Runtime[*transactionShard]
}

// NewTransactions returns a coordinator without partitions; Leadership adds them.
func NewTransactions(o TransactionsOptions) *Transactions {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	t := &Transactions{o: o}
	t.runtime = NewRuntime(Options[*transactionShard]{
		Topic: kafka.TransactionsTopic, Clock: o.Clock, Timer: o.Timer, Go: o.Go, Logger: o.Logger,
		WriteTimeout: o.WriteTimeout, LoadBytes: o.LoadBytes, Loaded: o.Loaded,
		NewShard: func(e *Env) *transactionShard {
			return &transactionShard{t: t, env: e, machine: txn.New(o.Machine), stuck: map[string]bool{},
				syncs: newTransactionSyncs()}
		},
	})
	return t
}

// Leadership handles a change of leader and ignores other topics; see replica.Options.Leadership.
func (t *Transactions) Leadership(p *replica.Partition, leaderEpoch int32, leads bool) {
	switch {
	case p.Topic != kafka.TransactionsTopic:
	case leads:
		t.runtime.Elect(p.ID, leaderEpoch, PartitionLog(p, leaderEpoch))
	default:
		t.runtime.Resign(p.ID)
	}
}

// Close unloads all partitions. Waiting requests fail with ErrNotCoordinator.
func (t *Transactions) Close() {
	t.runtime.Close()
	if t.o.Router != nil {
		t.o.Router.Close()
	}
}

// Partition returns an id's partition of __transaction_state. ok is false if the topic does not exist.
func (t *Transactions) Partition(id string) (partition int32, ok bool) {
	topic := t.o.Image().Topic(kafka.TransactionsTopic)
	if topic == nil || topic.NumPartitions() == 0 {
		return 0, false
	}
	return PartitionFor(id, int32(topic.NumPartitions())), true
}

// command runs a command on the shard of an id.
func (t *Transactions) command(id string, run func(s *transactionShard) *Write, done func(error)) {
	partition, ok := t.Partition(id)
	if !ok {
		done(ErrNotCoordinator)
		return
	}
	t.runtime.Do(partition, Command[*transactionShard]{Key: id, Run: run, Done: done})
}

// change runs a command that may write. If the transaction is durable, done also waits for the sync of that write.
func (t *Transactions) change(id string, p txn.Producer, run func(s *transactionShard) (*txn.Write, error),
	done func(error)) {
	var writer *transactionShard
	var rejected error
	respond := func(err error) { done(cmp.Or(err, rejected)) }
	t.command(id, func(s *transactionShard) *Write {
		w, err := run(s)
		rejected = s.rejection(id, p, err)
		if w != nil {
			writer = s
		}
		return s.write(w)
	}, func(err error) {
		if err != nil || writer == nil {
			respond(err)
			return
		}
		writer.syncs.await(id, respond)
	})
}

// Init gives a producer its id and epoch; see txn.StateMachine.Init.
//
// The first Init of an id after a load may take three steps. A first command finds that the id is unchecked,
// CheckEpochs asks the partitions for its epochs, and a second command initializes the producer with the result.
func (t *Transactions) Init(id string, timeoutMs int32, expected txn.Producer, done func(txn.Producer, error)) {
	switch {
	case id == "":
		done(txn.NoProducer, txn.ErrInvalidRequest)
		return
	case timeoutMs <= 0 || timeoutMs > t.o.Machine.MaxTimeoutMs:
		done(txn.NoProducer, txn.ErrInvalidTimeout)
		return
	}
	producer := txn.NoProducer
	respond := func(err error) {
		if err != nil {
			producer = txn.NoProducer
		}
		done(producer, err)
	}
	var producerID int64
	var unchecked bool
	t.change(id, expected, func(s *transactionShard) (w *txn.Write, err error) {
		if t.o.CheckEpochs != nil {
			producerID, unchecked = s.machine.Unchecked(id)
		}
		if !unchecked {
			producer, w, err = s.machine.Init(id, timeoutMs, expected, s.nowMs())
		}
		return w, err
	}, func(err error) {
		if err != nil || !unchecked {
			respond(err)
			return
		}
		t.o.CheckEpochs(producerID, func(c txn.EpochCheck) {
			t.change(id, expected, func(s *transactionShard) (w *txn.Write, err error) {
				producer, w, err = s.machine.InitChecked(id, timeoutMs, expected, c, s.nowMs())
				return w, err
			}, respond)
		})
	})
}

// Add adds partitions to a producer's transaction; see txn.StateMachine.Add.
//
// With transactions v2, the leaders of its partitions ask at the same time, and all but one are rejected. A rejection
// waits for the write that caused it, so Add then tries again, which saves the leader a backoff and a request.
func (t *Transactions) Add(id string, p txn.Producer, partitions []kafka.TopicPartition, version int16,
	done func(error)) {
	if id == "" {
		done(txn.ErrInvalidRequest)
		return
	}
	var machine *txn.StateMachine
	t.change(id, p, func(s *transactionShard) (*txn.Write, error) {
		if version >= version2 && s.env.Now().Before(s.beginsFrom) {
			return nil, ErrLoading
		}
		machine = s.machine
		return machine.Add(id, p, partitions, version, s.nowMs())
	}, func(err error) {
		if errors.Is(err, txn.ErrConcurrent) && !machine.Blocked(id) { // a rejection is reported on the shard's loop
			t.Add(id, p, partitions, version, done)
			return
		}
		done(err)
	})
}

// Verify checks for each partition whether it is in the producer's transaction; see txn.StateMachine.Verify.
func (t *Transactions) Verify(id string, p txn.Producer, partitions []kafka.TopicPartition,
	done func(each []error, err error)) {
	if id == "" {
		done(nil, txn.ErrInvalidRequest)
		return
	}
	var each []error
	var rejected error
	t.command(id, func(s *transactionShard) *Write {
		each, rejected = s.machine.Verify(id, p, partitions)
		rejected = s.rejection(id, p, rejected)
		for i, err := range each {
			each[i] = s.retryIfStale(err)
		}
		return nil
	}, func(err error) { done(each, cmp.Or(err, rejected)) })
}

// End commits or aborts a producer's transaction; see txn.StateMachine.End. It calls done as soon as the outcome is
// final, before the markers are written.
//
// The commit of a durable transaction takes three steps if some of its partitions do not sync by themselves. A first
// command validates the request and discards its write, the Syncer syncs those partitions, and a second command writes
// the outcome. If the transaction has changed in between, End fails with txn.ErrConcurrent.
func (t *Transactions) End(id string, p txn.Producer, commit bool, version int16, done func(txn.Producer, error)) {
	if id == "" {
		done(txn.NoProducer, txn.ErrInvalidRequest)
		return
	}
	next := txn.NoProducer
	respond := func(err error) {
		if err != nil {
			next = txn.NoProducer
		}
		done(next, err)
	}
	var before txn.Value
	var unsynced []kafka.TopicPartition
	t.change(id, p, func(s *transactionShard) (w *txn.Write, err error) {
		if next, w, err = s.machine.End(id, p, commit, version, s.nowMs()); w != nil && commit {
			before = s.machine.Current(id)
			if unsynced = t.unsynced(before.Partitions); len(unsynced) > 0 {
				return nil, nil // the records must be durable before the outcome
			}
		}
		return w, err
	}, func(err error) {
		if err != nil || len(unsynced) == 0 {
			respond(err)
			return
		}
		t.o.Syncer.Sync(unsynced, PendingCommit{before.ID, before.StartMs}, func(syncErr error) {
			t.change(id, p, func(s *transactionShard) (w *txn.Write, err error) {
				current := s.machine.Current(id)
				if current.StartMs != before.StartMs || len(current.Partitions) != len(before.Partitions) {
					return nil, txn.ErrConcurrent
				}
				if next, w, err = s.machine.End(id, p, commit, version, s.nowMs()); w != nil && syncErr != nil {
					return nil, syncError(syncErr)
				}
				return w, err
			}, respond)
		})
	})
}

// StatesOf searches one partition of __transaction_state for producer ids; see txn.StateMachine.StatesOf.
func (t *Transactions) StatesOf(partition int32, producerIDs []int64,
	done func(states []txn.Value, leaderEpoch int32, err error)) {
	var states []txn.Value
	var leaderEpoch int32
	t.runtime.Do(partition, Command[*transactionShard]{Run: func(s *transactionShard) *Write {
		states = s.machine.StatesOf(producerIDs)
		leaderEpoch = s.env.LeaderEpoch()
		return nil
	}, Done: func(err error) { done(states, leaderEpoch, err) }})
}

// Describe describes a transactional id; see txn.StateMachine.Describe.
func (t *Transactions) Describe(id string, done func(txn.Description, error)) {
	if id == "" {
		done(txn.Description{}, txn.ErrInvalidRequest)
		return
	}
	partition, ok := t.Partition(id)
	if !ok {
		done(txn.Description{}, ErrNotCoordinator)
		return
	}
	var d txn.Description
	var rejected error
	t.runtime.Read(partition, id, func(s *transactionShard) { d, rejected = s.machine.Describe(id) },
		func(err error) { done(d, cmp.Or(err, rejected)) })
}

// List lists the transactional ids in all partitions that this broker coordinates, sorted by name. It fails with
// ErrLoading while any of these partitions is loading.
func (t *Transactions) List(f txn.Filter, done func([]txn.Listed, error)) {
	collectLists(t.runtime.Partitions(), func(partition int32, result *[]txn.Listed, listed func(error)) {
		t.runtime.Read(partition, "", func(s *transactionShard) { *result = s.machine.List(f, s.nowMs()) }, listed)
	}, func(all []txn.Listed, err error) {
		slices.SortFunc(all, func(a, b txn.Listed) int { return strings.Compare(a.ID, b.ID) })
		done(all, err)
	})
}
