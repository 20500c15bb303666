// Package tiering moves the segments of a node's logs to remote storage, and deletes them there.
//
// A [Manager] tells logs and followers which segments are remote, based on the remote log metadata. After
// [Manager.Start] it also runs three jobs for each partition that the node leads: uploading segments, deleting them,
// and writing the catalog, which lists the partition's segments in the bucket. Each kind of job has its own queue and
// worker limit, so an idle partition needs no goroutine.
//
// A leader may have been replaced without knowing it. So an upload is marked as finished only after rereading the
// remote log metadata, and nothing is deleted that another leader could rely on; package state has those rules.
//
// The cluster may also have been restored from an old backup. So each replica is compared with the bucket once after
// startup, before it accepts writes or runs jobs: guard.go blocks writes and jobs, check.go compares, decision.go has
// the rules, and takeover.go catches up.
//
// The comparison cannot tell an empty log from one whose files were lost. So if an uncleanly elected leader wrote no
// catalog and all its records were deleted, the next leader continues after the discarded history, whose records above
// the log start offset become readable again. No offset is reused.
//
// Another cluster may use the same objects. So each deletion needs a catalog.Deleter, which owner.go requests.
//
// The package uses these words:
//
//   - A term ([leaderTerm]) is this node's leadership of one partition in one leader epoch.
//   - A sweep is a scan of all partitions that starts and ends the terms, and queues their jobs.
//   - A piece (state.Piece) is the part of a remote segment that belongs to a log's history.
//   - The owner of a partition's objects is the cluster that may delete them. A cluster takes over by raising its
//     leader epoch far above those in the bucket.
//   - A log skips when it continues at the bucket's end offset instead of its own.
//   - In a rehearsal (config.RecoveryRehearse), the node reads the bucket, but runs no job.
//
// Locks: Manager.mu is never held during I/O or a call into a replica. [Manager.RemoteLog] does not take it.
//
// If all replicas have lost their checkpoints, deleted records that are still in a remote segment return. A follower
// that is elected while it initializes its log from the bucket can keep a hanging transaction.
//
// Unlike in Kafka, a lookup of the maximum timestamp searches both tiers, and a gap between remote segments is an
// error, so that consumers cannot skip records unnoticed. A follower that must truncate below its first local segment
// initializes its log again, whereas Kafka moves its log start offset there, and would delete the older remote segments
// as a leader.
//
// Source: Kafka 4.3.1 RemoteLogManager.
package tiering
