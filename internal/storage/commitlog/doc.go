// Package commitlog implements the log of one partition: batches in segments, found by offset and by time. A [Reader]
// reads a log; a [Log] embeds a Reader and adds the writer.
//
// # Who changes a segment
//
// Only the writer, which is the holder of Log.mu, appends to a segment, truncates it or publishes a new list of
// segments. Anybody else reads a [Log.Snapshot], writes new segments and passes them to [Log.Commit]. Indexes are
// derived data, which a segment replaces as a whole under its own locks.
//
// # Files
//
// A log owns these files in the partition directory: the segments (package segment), the producer snapshots
// (producerstate), leader-epoch-checkpoint and partition.metadata (checkpoint), the verification records (seals), a
// replica's manifest and hole markers (manifest), and cut-* files. A cut-* file keeps bytes that recovery or an unclean
// election truncated; Kafka ignores it and the log never removes it.
//
// # Opening a log
//
// Package recovery surveys the directory, decides what the log keeps, and applies that plan. [Open] then starts the log
// on the resulting segments (open.go). holes.go explains the difference between a gap and a hole.
//
// # Appends
//
// The leader validates a batch without a lock (package validation). Under Log.mu it then assigns offsets, records the
// leader epoch, rolls if needed, checks the producer, writes once and updates the indexes (append.go). A follower
// stores batches unchanged.
//
// # Reads and lookups
//
// A reader loads the current view, an immutable snapshot of the segment list and its bounds, and so never waits for an
// append (view.go). A [Slice] holds a reference on its segment, so its bytes stay valid while segments are rolled,
// compacted or deleted. A timestamp lookup picks a segment by binary search and lets that segment search its indexes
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
// # Background jobs
//
// A job, such as compaction or the scrub, keeps its state in its own package and declares the methods that it needs in
// an interface. It learns of new work from Options.Changed, reads through [Log.Snapshot] or [Log.WithSegment], and
// starts over after [ErrChanged]. It gets the records of a segment from [segment.Segment.ScanRecords], and keeps its
// results under [segment.Segment.Generation]. Package keyindexer is a short example. A new job is connected in
// logdir/jobs.go, and needs no change here.
//
// # Concurrency
//
// Unless its comment says otherwise, any method may be called from any goroutine. Readers load three immutable values:
// the view, the settings and the health. The locks are taken in this order, and before those of lower packages:
//
//  1. Log.flushMu: a flush, a write of the manifest, or the renames of a commit.
//  2. groupCommit.mu: the shared sync for flush.messages, which must not wait for those.
//  3. Log.renameMu: renaming the files of segments that leave the log.
//  4. Log.mu: the writer. An append takes none of the others.
//  5. Reader.truncateMu: a truncation in progress. A read waits for it only after an error.
//
// A truncation takes all of them. Options.Background, After and Retract are called without Log.mu; Clock, Rand,
// Changed and Failed may be called with any lock.
//
// # Durability
//
// An append reaches the page cache. It becomes durable through Flush, Close, flush.messages or the background flush
// after a roll. Everything below [Log.RecoveryPoint] survives a power loss. If a change hits an I/O error, the log
// rejects all further changes ([ErrFailed]). If the disk is merely full, the change is undone ([ErrDiskFull]).
//
// In a broker, concurrent appends share the sync for flush.messages (groupcommit.go).
//
// The behavior follows UnifiedLog, LocalLog and LogLoader of Kafka 4.3.1.
package commitlog
