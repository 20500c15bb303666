// Package inspect reads, verifies and repairs the log directories of Kafka and Tidemark without a broker. A directory
// may be in use, a copy, or the remains of a broken disk.
//
// [Resolve] turns paths into [Target] values, one per partition. Each operation takes targets and returns plain values.
// Their JSON names are the documented output of "tidemark log" and must not change.
//
//   - [Find], [Cat], [Export] and [List] read through package commitlog, so they answer as the broker would.
//   - [Compute] and [Transactions] read the good batches through package batchlog.
//   - [Verify] checks the files itself, segment by segment; doc/internals/decisions.md explains why. The files
//     check_*.go examine the data that exists, and missing_*.go look for evidence of data that is gone.
//   - [Repair] turns the findings of Verify into steps (repair_*.go). It keeps the bytes that it removes from a log in
//     cut-* files, which Kafka ignores.
//
// Only Repair changes its targets. The other operations take no lock and are safe while a broker is running. Logs are
// read in pieces, so memory does not grow with their size.
//
// All operations are safe for concurrent use. Verify checks segments in parallel but reports one finding at a time.
//
// Source: Kafka 4.3.1 LogSegment, OffsetIndex, TimeIndex, TransactionIndex, ProducerStateManager, LeaderEpochFileCache,
// UnifiedLog, DumpLogSegments.
package inspect
