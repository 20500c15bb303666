// Package cleaner compacts logs: it keeps only the last record of each key and removes aborted transactions.
//
// A round works on one log. It reads the dirty part, which no earlier round has seen, into a map from key to last
// offset. It then rewrites the segments up to the end of that map without the superseded records, and merges small
// segments.
//
// A segment that is corrupt or cannot be decoded is skipped and stays unchanged. The round still reads it, because
// later segments must keep the markers of its transactions and the tombstones of its keys. A corrupt log with other
// replicas is not compacted until it is repaired.
//
// Tombstones and markers stay for delete.retention.ms after the first round that could have removed them, and for
// as long as a replica is out of sync. The last batch of each known producer and the last batch of a round stay at
// least as a header.
//
// The package owns cleaner-offset-checkpoint, which holds the first dirty offset of each log in a log directory. It is
// written after a round, so a crash only causes the round to be repeated. For the durability of segments, see
// commitlog.Log.Commit.
//
// Between Start and Stop, a [Cleaner] runs log.cleaner.threads goroutines, each on a different log. Its methods are
// safe for concurrent use, and its lock is never held during work on a log.
//
// If the dirty range starts inside a segment, Kafka can mistake a committed transaction for an earlier aborted one of
// the same producer, and keep older records of its keys. This cleaner removes them.
//
// The behavior follows LogCleaner, Cleaner, LogCleanerManager and MemoryRecords.filterTo of Kafka 4.3.1, and KIP-534.
//
// The code also uses these terms:
//
//   - A pass is one iteration of a thread: it chooses a log, runs a round on it, and applies retention.
//   - A group is a run of segments that a round merges into one.
//   - The delete horizon of a batch is the time from which its tombstones or its marker may be removed.
//
// In segments that either broker has compacted, Kafka's kafka-dump-log reports non-consecutive offsets, and time index
// mismatches for empty batches (log timestamp: -1). These are not corruption.
//
// Unlike Kafka's cleaner, this one handles negative timestamps and old message formats, and a change of log.cleaner.*
// does not interrupt a running compaction.
package cleaner
