// Package commitlog implements the log of one partition: batches in segments, found by offset and by time. A [Reader]
// reads a log; a [Log] embeds a Reader and adds the writer.
//
// # Files
//
// The package owns these files in the partition directory: the segments (package segment), the producer snapshots
// (producerstate), leader-epoch-checkpoint and partition.metadata (checkpoint), [SealsFile], and cut-* files. A cut-*
// file keeps bytes that recovery or an unclean election truncated; Kafka ignores it and nothing removes it.
//
// # Appends
//
// The leader validates a batch without a lock (package validation). Under Log.mu it then assigns offsets, records the
// leader epoch, rolls if needed, checks the producer, writes once and updates the indexes (append.go). A follower
// stores batches unchanged.
//
// # Reads and lookups
//
// A reader loads the current view, an immutable snapshot of the segment list and the log end, and so never waits for an
// append (view.go). A [Slice] holds a reference on its segment, so its bytes stay valid while segments are rolled,
// truncated or deleted. A timestamp lookup picks a segment by binary search and lets that segment search its indexes
// (lookup.go). A caller that decodes the batches instead of sending them uses [Reader.Batches].
//
// # Remote storage
//
// The log of a tiered topic may start below its first local segment, and its leader epochs reach back to that start.
// The log checks with its [RemoteLogSource] that a segment is uploaded before deleting it (localretention.go), and can
// start after a remote segment (tierstart.go).
//
// The offsets from the log start offset up to the first local segment exist only in remote storage. The view holds only
// local segments; the [RemoteLogSource] supplies the remote log metadata from memory. A Reader never waits for object
// storage. It returns [ErrRemote], and the caller releases its locks and repeats the call on [Reader.TieredLog], which
// opens the required remote segments for that one call (tiers*.go). Offsets that no segment holds are an error, because
// skipping them would silently hide records.
//
// The offline tools instead present remote segments as files in the partition directory, using Options.Described. Those
// segments are then part of the view.
//
// # Concurrency
//
// Unless its comment says otherwise, any method may be called from any goroutine. The lock order is Log.flushMu,
// commitState.mu, deletionQueues.renameMu, Log.mu, Reader.truncateMu, and then the locks of lower
// packages. Options.Background, After and Retract are called without a lock; Clock, Rand and Failed may be called with
// one.
//
// # Durability
//
// An append reaches the page cache. It becomes durable through Flush, Close, flush.messages or the background flush
// after a roll. Everything below [Log.RecoveryPoint] survives a power loss. If a change hits an I/O error, the log
// rejects all further changes ([ErrFailed]). If the disk is merely full, the change is undone ([ErrDiskFull]).
//
// In a broker, concurrent appends share the sync for flush.messages (groupcommit.go).
//
// The behavior follows UnifiedLog, LocalLog, LogLoader and LogValidator of Kafka 4.3.1.
package commitlog
