package coordinator

import (
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/record"
)

// Shard is the state machine of one partition. Its methods are called by the partition's loop, one at a time. Before
// Loaded, they are called by the goroutine that loads it.
type Shard interface {
	// Replay applies one record of the log, in order. An error is logged and the record skipped.
	Replay(r ReplayedRecord) error
	// ReplayMarker applies the end of a transaction of a producer.
	ReplayMarker(producerID int64, producerEpoch int16, commit bool)
	// Loaded is called when loading is complete, before the first command.
	Loaded()
	// Timeout is called when a timer of [Env.SetTimer] fires.
	Timeout(key string)
	// Unloaded is the last call. The shard's timers and commands are dropped from then on.
	Unloaded()
}

// ReplayedRecord is a record that is passed to a shard. Key and Value are only valid during the call.
type ReplayedRecord struct {
	Offset        int64
	Timestamp     int64 // ms
	ProducerID    int64 // -1 unless transactional, in which case the record takes effect at the commit marker
	ProducerEpoch int16
	Key, Value    []byte // Value is nil for a tombstone
}

// Record is a key and a value to write. A nil Value is a tombstone. It is an alias, like group.Record and
// txn.Record, so that their slices need no conversion.
type Record = struct {
	Key, Value []byte
}

// Write holds the records that a command appends as one batch.
type Write struct {
	Records []Record
	// If Transactional is set, the records belong to the transaction of ProducerID.
	Transactional bool
	ProducerID    int64
	ProducerEpoch int16
	Verification  *replica.Verification
	// Marker, when not nil, ends the producer's transaction; there are no Records then.
	Marker             *record.EndTxn
	TransactionVersion int16
	Ends               *replica.OpenTxn

	// Apply updates the shard after the append. If it is nil, the records or the marker are replayed.
	Apply func(base int64)
	// Committed is called when the batch is on all in-sync replicas, which may be long after the command timed out.
	// It is not called if the partition is unloaded first. It may be nil.
	Committed func()
}

// Command is an operation on a shard.
type Command[S Shard] struct {
	// Key identifies the part of the shard that the command reads and changes, such as a group or a transactional id. An
	// empty key means the whole shard. Writes with different keys may be appended as one batch, after all their commands
	// have run.
	Key string
	// Run executes the command and returns its write, or nil if there is nothing to write.
	Run func(s S) *Write
	// Done, if set, is called once. It receives nil when this write and all earlier ones are on all in-sync replicas, so
	// that even a read never exposes uncommitted state. Otherwise it receives an error from this package or the log.
	Done func(err error)
	// Immediate calls Done without waiting for replication if the command writes nothing. Use it only for results that no
	// client sees.
	Immediate bool
}

// Env is a shard's view of its partition. Except for Do, its methods may be called only from the partition's loop.
type Env struct {
	partition int32
	epoch     int32
	host      host
	log       Log
}

// host is the part of a partition that an Env needs, whatever the type of the shard.
type host interface {
	now() time.Time
	setTimer(key string, at time.Time)
	stopTimer(key string)
	do(key string, run func() *Write, done func(error))
	execute(key string, run func() *Write, done func(error))
}

// Partition returns the partition's number.
func (e *Env) Partition() int32 { return e.partition }

// LeaderEpoch returns the leader epoch of the election; it is the coordinator epoch in markers.
func (e *Env) LeaderEpoch() int32 { return e.epoch }

// Now returns the current time.
func (e *Env) Now() time.Time { return e.host.now() }

// SetTimer schedules one call of the shard's Timeout with key. It replaces a pending timer with the same key.
func (e *Env) SetTimer(key string, at time.Time) { e.host.setTimer(key, at) }

// StopTimer cancels the timer of a key.
func (e *Env) StopTimer(key string) { e.host.stopTimer(key) }

// Do queues a command that the shard initiated; see [Command]. It may be called from any goroutine. Other commands may
// change the shard first, so the write must be computed inside the run callback.
func (e *Env) Do(key string, run func() *Write, done func(error)) { e.host.do(key, run, done) }

// Run runs a command and appends its write synchronously, so the write may be computed beforehand. Only Loaded, Timeout
// and commands without a key may call it, because only they run with no writes buffered. If the append fails, done is
// called before Run returns.
func (e *Env) Run(run func() *Write, done func(error)) { e.host.execute("", run, done) }
