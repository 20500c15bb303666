// Package summary keeps the smallest and the largest timestamp of each block of a segment's log.
//
// Kafka's time index holds the running maximum. It gets no entries while timestamps stay below an earlier one, and it
// keeps the timestamps of deleted records, so a lookup may have to scan a whole segment. A summary has no such gaps.
// Because it also holds the smallest timestamps, a scan of a time range can skip blocks that are too new.
//
// A transaction marker has the broker's time, which can be far from that of the records around it. ListOffsets must
// find markers, and a search for records must not be misled by them, so a block has one range for each.
//
// A block is a run of whole batches of about [BlockBytes]. 128 blocks make a page, and a directory has one entry for
// each page, in the form of a block that covers the whole page. A segment has at most 2 GiB, so two levels are
// enough: a search walks the directory in memory, and reads only the pages that can match.
//
// Full pages go to the file as the log grows, and [Summary.Store] adds the rest. Everything that is read back has a
// checksum, and a [Fingerprint] ties the file to one state of the log, so the file needs no sync.
//
// The next time index entry after the target cannot replace a summary. It bounds the scan only if no entry is missing,
// which only reading all headers proves, and it does not help after DeleteRecords or with a large index interval.
// Remote segments do rely on it, because their objects have no room for a summary.
package summary
