// Package storage keeps logs on disk, in exactly Kafka's format. It does not deal with config keys, requests or other
// nodes.
//
//   - layout: the names of directories and files
//   - logconfig: the topic configs of a log
//   - filecache: the limit on open files, and advice to the page cache
//   - readpool: parallel disk reads for requests, and their limits
//   - batchlog: reads a .log file that may be corrupt
//   - index: .index, .timeindex and .txnindex
//   - summary: the smallest and largest timestamp of each block of a log, to cover gaps in the time index
//   - keyindex: an optional hash table from record keys to blocks of a log
//   - filter: which records a search selects
//   - checkpoint: checkpoint files and other small text files
//   - producerstate: idempotent and transactional producers; .snapshot
//   - validation: the checks that a batch must pass before a leader appends it
//   - segment: one .log with its indexes, and the timestamp lookup inside it
//   - evidence: decides whether a log has lost data
//   - logview: the snapshots that background jobs read, and the edits that they commit
//   - deletion: renames and removes the files of deleted segments
//   - manifest: maintains a replica's list of segments and its hole markers
//   - leaderepoch: derives leader epochs from batches, and checks the stored ones
//   - logstart: the rules for the durability of the log start offset
//   - restore: repair from other replicas, backfill, and accepting a loss
//   - commitlog: one partition's log: appends, reads, lookups, recovery, retention
//   - seals: the verification records of a log's segments
//   - scrub: verifies checksums, indexes and producer snapshots in the background
//   - keyindexer: builds key indexes
//   - upload: verifies a segment and gathers its files for remote storage
//   - retentionwarn: finds surprising effects of retention by time
//   - cleaner: compaction
//   - logsearch: finds the records of an open log by time and key
//   - logdir: all partitions under log.dirs
//   - tier: tiered storage: object storage clients, remote log metadata and the download cache
//
// May import: base, human, java, kafka.
package storage
