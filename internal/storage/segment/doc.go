// Package segment implements one segment of a log: a .log file of record batches with its offset index, time index and
// transaction index. The files are named after the segment's base offset. Only the last segment of a log is active,
// which means that it takes appends.
//
// # Timestamp lookup
//
// Start reading at [OffsetForTime] in lookup_time.go, which shows the four steps: pick the segment, search the time
// index, search the offset index, scan. lookup_ranges.go chooses the byte ranges to scan, lookup_scan.go reads their
// batch headers, and lookup_batch.go searches one batch. A lookup by offset is the last two steps (lookup_offset.go).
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
// # Checks
//
// Index files have no checksums, and a wrong entry silently gives a wrong result. Checking everything at startup would
// take too long, so [Open] does no I/O and each check waits until an operation needs it. A segment tracks two
// independent things.
//
// The first is how far the indexes can be trusted. There are five levels, and trust.go lists the transitions:
//
//	unchecked     just opened
//	endsChecked   the ends of the indexes match the log: enough for the largest timestamp and the log end
//	usable        enough for lookups, which confirm each entry that they use
//	txnsChecked   the transaction index is right too: enough for read_committed
//	compared      every entry is right, so lookups confirm nothing
//
// The first lookup takes a small segment straight to compared, and a larger one to usable. If any check fails, the
// indexes are rebuilt from the log, and the level is compared (index_*.go, txnindex_*.go).
//
// The second is which parts of the log are corrupt. Every read verifies its batches (read.go, epoch.go), unless they
// were just appended (fresh.go). Corrupt and unreadable bytes stay in the file, are reported once, and are skipped by
// every scan (corruption.go, unreadable.go, scan.go).
//
// A background scrub completes both checks for inactive segments (scrub.go). Its result is stored as a [Seal]
// (verification record), so that the next run knows the corruption and has a level of at least txnsChecked.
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
// # Concurrency
//
// One goroutine at a time is the writer: the holder of the log's append lock. Only the writer calls Activate,
// ShouldRoll, Savepoint, Write, Index, AppendAborted, Undo, Finish, Recover, TruncateTail, Truncate and Replace. Any
// number of readers may work meanwhile. A reader passes the position up to which it may read, so it never sees half a
// write. The fields of [Segment] give the lock order.
//
// The log's list of segments holds one reference, and a reader takes another with Acquire. The files of a deleted
// segment are removed when the last reference is released.
//
// # Durability and errors
//
// Write reaches only the page cache. Flush makes the log durable, then the indexes. Unless a function says otherwise,
// its errors are I/O errors.
//
// Source: Kafka 4.3.1 LogSegment, FileRecords; KIP-33.
package segment
