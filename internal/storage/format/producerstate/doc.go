// Package producerstate tracks the idempotent and transactional producers of one partition: their epochs, last batches
// and open transactions. It detects duplicates and sequence gaps, and finds the first unstable offset.
//
// The package owns the .snapshot files. The snapshot named N holds the state after all records below offset N.
//
// The state can always be restored by replaying the log from a snapshot ([Manager.TruncateAndReload],
// [Manager.Replay]). A snapshot keeps only the last batch of each producer, but the last [BatchesKept] can be
// retried. Unlike in Kafka, the others are restored from the log when a retry needs them; see [Search].
//
// A Manager is not safe for concurrent use; the log's lock guards it.
//
// A roll writes its snapshot without a sync and calls [SyncSnapshot] later. If a snapshot fails its checksum, it is
// deleted and the previous one is used.
//
// The behavior follows ProducerStateManager, ProducerAppendInfo and ProducerStateEntry of Kafka 4.3.1, and KIP-98,
// KIP-360 and KIP-890.
package producerstate
