// Package storage keeps logs on disk, in exactly Kafka's format. It does not deal with config keys, requests or other
// nodes. Its core has four levels:
//
//   - index: .index, .timeindex and .txnindex
//   - segment: one .log with its indexes, and the timestamp lookup inside it
//   - commitlog: one partition's log: appends, reads, lookups, recovery, retention
//   - logdir: all partitions under log.dirs
//
// Tidemark's own indexes, and the parts of a log:
//
//   - index/summary: the smallest and largest timestamp of each block of a log, to cover gaps in the time index
//   - index/keyindex: an optional hash table from record keys to blocks of a log
//   - commitlog/logconfig: the topic configs of a log
//   - commitlog/logview: the snapshots that background jobs and tools read, and the edits that jobs commit
//   - commitlog/validation: the checks that a batch must pass before a leader appends it
//   - commitlog/internal: the delayed removal of files, the log start offset, and the list of segments
//
// Kafka's other files, and access to the disk:
//
//   - format/layout: the names of directories and files
//   - format/batchlog: reads a .log file that may be corrupt
//   - format/checkpoint: checkpoint files and other small text files
//   - format/producerstate: idempotent and transactional producers; .snapshot
//   - disk/filecache: the limit on open files, and advice to the page cache
//   - disk/readpool: parallel disk reads for requests, and their limits
//
// Corruption and data loss:
//
//   - integrity/verification: the verification records of a log's segments
//   - integrity/dataloss: decides whether a log has lost data
//   - integrity/leaderepoch: derives leader epochs from batches, and checks the stored ones
//   - integrity/selfheal: repair from other replicas, backfill, and accepting a loss
//
// Background jobs, searches and tiered storage:
//
//   - jobs/cleaner: compaction
//   - jobs/scrub: verifies checksums, indexes and producer snapshots
//   - jobs/keyindexer: builds key indexes
//   - jobs/retentionwarn: finds surprising effects of retention by time
//   - search/filter: which records a search selects
//   - search/logsearch: finds the records of an open log by time and key, and a group's first unread record
//   - tier: object storage clients, remote log metadata, uploads and the download cache
//
// May import: base, human, java, kafka.
//
// Unlike in Kafka, stray bytes after the last batch are truncated, because records that follow them would be
// unreadable. A missing producer snapshot is rebuilt even after a clean shutdown, and the last stable offset is never
// below the log start offset.
package storage
