// Package coordinator runs the group, transaction and share coordinators. Each partition of their internal topics that
// this broker leads has a state machine (a [Shard]), which is loaded from the partition's log and appends to it.
//
// All coordinators share the [Runtime]. When this broker becomes the leader of a partition (Elect), the runtime replays
// the whole log into a new shard; until then commands fail with [ErrLoading]. Commands run in the partition's event
// loop, one at a time. A command's records are appended and applied to the shard, and it completes when they are on all
// in-sync replicas. Commands that were queued together share one batch, as long as none of them can see another's
// changes. Appends carry the leader epoch of the election, so a coordinator that has lost its partition is fenced, and
// its waiting commands fail with [ErrNotCoordinator].
//
// [Transactions] is the transaction coordinator. Package txn has its state machine; this package writes the markers and
// runs the timers. In a cluster, [Router] sends WriteTxnMarkers and AddPartitionsToTxn requests to other brokers.
//
// [Shares] is the share coordinator. Package sharestate has its state machine; this package prunes the log. Callers use
// a [ShareStore], which finds the right broker.
//
// Concurrency: a partition's loop runs on a goroutine only while there is something to do; an idle partition costs
// none, and a read of it runs on the caller's goroutine. Shards are called by their loop alone and need no lock. Done
// functions must not block, and may be called before Do or Read returns. Lock order: a partition's mutex is a leaf.
//
// Durability: a command succeeds only when its records are below the high watermark. A write that was appended but not
// replicated in time fails with [ErrNotAvailable], but stays in the log and in the shard. Reads wait for earlier
// writes, and loading ends only when the whole log is below the high watermark.
//
// Unlike in Kafka, changes to several transactional ids may share a batch in __transaction_state.
//
// Source: Kafka 4.3.1 CoordinatorRuntime, TransactionStateManager, TransactionMarkerChannelManager; KIP-848.
package coordinator
