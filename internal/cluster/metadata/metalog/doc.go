// Package metalog manages the files of the metadata log, `__cluster_metadata-0`. It does no network I/O, so the offline
// tools use it too.
//
// The files, relative to that directory:
//
//	NNN.log, .index, …       the log itself, managed by package commitlog
//	OOO-EEE.checkpoint       a snapshot of all records below offset OOO; EEE is the last record's leader epoch
//	quorum-state             the leader epoch, its leader and this node's vote
//	tidemark.committed       a voter's recent high watermark, below which no write can be torn
//	tidemark.repair          replaces quorum-state while a voter repairs its log
//	../bootstrap.checkpoint  the first records of a new cluster
//
// A node opens them as a [Standalone] if no other node replicates them, and as a [Replica] otherwise. A [Replay] turns
// their records into images. [ReadImage] and [ReadOffline] read them without opening them.
//
// Concurrency: one goroutine changes the end of the log and quorum-state, another may take snapshots, and any may read.
// Operations that replace the files (Load, Recover, Install, and the moves between disk and memory) must not overlap a
// snapshot, and can make a read fail.
//
// Source: Kafka 4.3.1 KafkaRaftLog, FileQuorumStateStore, SnapshotGenerator; KIP-595, KIP-630, KIP-853.
package metalog
