// Package verify checks log directories without a broker, and reports each problem as a [Finding]. It only reads and
// takes no lock, so it is safe while a broker is running. The JSON names of its results are the documented output of
// "tidemark log verify" and must not change.
//
// [Run] checks segments in parallel (verify.go), but reports partition by partition, one finding at a time
// (collect.go).
//
//   - finding.go lists the kinds of findings.
//   - check_*.go examine the data that exists: a log directory, a partition directory, a segment with its batches,
//     indexes and producers, and finally the whole log.
//   - missing_*.go report data that is gone, by the rules of package dataloss. history.go reads the metadata log.
//
// The package does not use the broker's index checks. The broker reads only batch headers and rebuilds an index at the
// first mismatch, while verify reads every byte and reports every mismatch. The crash tests also run verify on the
// broker's files, and would miss a mistake in shared code.
//
// The broker rebuilds every index that verify reports, with three exceptions. A sparse index only makes fetches slower.
// An offset index entry above its batch's offset, as old Kafka versions wrote, only makes a scan start early. A wrong
// first or last stable offset in the transaction index shows only in a replay of the producers. Both accept a last
// stable offset beyond the marker, which Kafka's followers write.
//
// Source: Kafka 4.3.1 LogSegment, OffsetIndex, TimeIndex, TransactionIndex, ProducerStateManager, LeaderEpochFileCache.
package verify
