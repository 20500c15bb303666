// Package inspect reads and searches the logs of Kafka and Tidemark without a broker. Each operation takes a partition
// from package target and returns plain values. Their JSON names are the documented output of "tidemark log" and must
// not change.
//
//   - [Find] and [List] read through package commitlog, so they return the same results as the broker.
//   - [Cat], [Print] and [Extract] select records of the same log through package scan, and also accept a partition of
//     a running cluster. [Sorter], [Newest], [LargestRecords], [Shares] and [Lateness] combine the results of several
//     partitions. [CompactionCheck] tells whether compaction has made a result partial.
//   - [ComputeStatistics] (statistics) and [Transactions] read the valid batches through package rawlog.
//   - [Diff] compares two copies of a partition, and [ReadGroups] reads the positions of consumer groups.
//   - [ReadProfile] samples a log for "tidemark why".
//
// No operation changes its targets or takes a lock, so all are safe while a broker is running, and for concurrent use.
// Logs are read in pieces, so memory does not grow with their size.
//
// Source: Kafka 4.3.1 LogSegment, UnifiedLog, DumpLogSegments.
//
// A near miss is a record that a search does not select, but would if its text were read in another notation; see
// [Term].
package inspect
