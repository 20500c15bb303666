// Package segment implements one segment of a log: a .log file of record batches with its offset index, time index and
// transaction index. The files are named after the segment's base offset. Only the last segment of a log is active,
// which means that it takes appends.
//
// # Timestamp lookup
//
// Start reading at [OffsetForTime] in lookup_time.go, which shows the four steps: pick the segment, search the time
// index, search the offset index, scan. lookup_ranges.go chooses the byte ranges to scan, lookup_scan.go reads their
// batch headers, and lookup_batch.go searches one batch. A lookup by offset is the last two steps (lookup_offset.go).
// On a cold disk, each of the last three steps usually costs one request; see package index and scan_advice.go.
//
// The time index has gaps where timestamps stall or go backward. DeleteRecords and a large index interval have the same
// effect. There the lookup uses the timestamp summary, a third index that Kafka does not have; see package summary.
//
// Appends keep the summary up to date, and it is stored in a file (summary_store.go). A segment without one, such as a
// segment written by Kafka, gets it from the scrub, or in the background after a lookup has hit a gap
// (summary_build.go, background.go). Until then, the scan continues as in Kafka.
//
// # Search by key
//
// An inactive segment may have a key index, which [Segment.Stretches] uses if it matches the log; see package keyindex
// and keyindex_*.go.
//
// # Who changes a segment
//
// Only the [Writer], which the log owns under its append lock, changes the .log file and appends or truncates index
// entries. Anybody may check the indexes and build new ones under Segment.checkMu, which no append, roll or flush
// needs. Both take Segment.mu for the moment in which they write to the segment's files, replace them or rename them.
//
// Readers need neither lock once the indexes are checked. They load two immutable values: the [fileSet], which includes
// the [indexSet], and the [contentInfo]. An active segment also has a [tail]. A reader passes the position up to which
// it may read, so it never sees half a write.
//
// The log's list of segments holds one reference, and a reader takes another with Acquire. The files of a deleted
// segment are removed when the last reference is released. For a truncation, see [Segment.Replace].
//
// # Checks
//
// Index files have no checksums. Checking everything at startup would take too long, so [Open] does no I/O, and each
// check waits until an operation needs it (trust.go):
//
//	unchecked     just opened
//	endsChecked   the ends of the index match the log: enough for lookups and the largest timestamp
//	compared      every entry matches the log: enough for read_committed and for a seal
//
// A lookup at or below the last time index entry skips the part of endsChecked that reads the later batches
// ([Segment.Reaches]).
//
// At every level, a lookup confirms its offset index entry (seek.go) and its time index entry (lookup_scan.go) with the
// headers that it reads anyway. Package index notices pages that change on disk after they were written or compared.
//
// Every read verifies its batches (read.go, epoch.go), unless they were just appended (fresh.go). Corrupt and
// unreadable bytes stay in the file, are reported once, and are skipped by every scan (corruption.go, unreadable.go).
//
// The scrub checks the batches and indexes of an inactive segment in one pass (scrub.go). Its result is stored as a
// [Seal] (verification record), so that the next run need not repeat it (seal_match.go). Like other jobs that read a
// whole log, it releases the pages that were not cached before (coldpages.go).
//
// A request that skips a segment needs no check. It uses the stored [Metadata], or else an estimate from the time index
// (largest_estimate.go).
//
// The checks miss the following:
//
//   - A base offset that moved within a gap left by compaction, and wrong leader epochs in adjacent batches. A
//     partition's only replica also misses both fields in its last batch after a crash.
//   - A wrong leader epoch that the epoch checkpoint has too, for example because the checkpoint was lost and rebuilt
//     from the batches. If the second batch of an epoch is the first of its segment or the last of the log, it can then
//     be served with too low an epoch until the batch before it is read.
//   - A wrong leader epoch in remote storage, where it is not verified again. The scrub does not read remote segments.
//   - Transaction indexes that Kafka, or Tidemark 0.7.0 or older, has rebuilt across a corrupt marker. They can be
//     wrong until the corruption is found and repaired.
//   - Until the scrub runs, a .log file that was replaced by another with the same size and modification time.
//   - Until a fetch or the scrub finds it, a corrupt length that ends exactly where a later batch ends. A scan of the
//     headers takes the batches in between for a gap from compaction. If such a scan builds the summary, timestamp
//     lookups and searches can miss those batches until the segment is repaired.
//   - A time index entry that points to a later batch with the same timestamp, while its page has no checksum.
//   - After a restart, a changed first offset or last stable offset in a transaction index, unless a seal covers it
//     (the first and last 32 KiB) or the first offset contradicts the batches of the segment.
//
// # Rebuilds
//
// If a check or confirmation fails, new indexes are built from the log in temporary files (index_rebuild.go,
// txnindex_rebuild.go). The writer meanwhile collects its appends in a [backlog]. The rebuild syncs the files, takes
// Segment.mu, adds the backlog, publishes a new set and renames the files. A reader that still needs an old file
// repeats its search in the new set. On a full disk, the new indexes stay in memory and the segment gets no seal.
//
// # Remote segments
//
// [OpenRemote] returns a segment whose files are in object storage (remote*.go). It uses the same lookups, and the
// interface in backend.go lists what differs. An object storage failure is an I/O error that wraps [ErrRemoteFailed].
//
// A remote segment is opened for a single call, whose context governs its requests. Expensive results, such as corrupt
// ranges and indexes rebuilt in memory, are cached in the [RemoteEnv]. A remote segment is clipped if only a prefix of
// its files belongs to the log; every scan then stops at the end of that prefix.
//
// # Durability and errors
//
// Append reaches only the page cache. Flush makes the log durable, then the indexes. Unless a function says otherwise,
// its errors are I/O errors.
//
// Source: Kafka 4.3.1 LogSegment, FileRecords; KIP-33.
package segment
