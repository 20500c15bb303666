// Package quorum owns the cluster's metadata log, `__cluster_metadata-0`. Every change of metadata goes through it.
//
// Its files, relative to the folder of the metadata log:
//
//	NNN.log, .index, …       the log itself, managed by package commitlog
//	OOO-EEE.checkpoint       a snapshot of all records below offset OOO; EEE is the last record's leader epoch
//	quorum-state             the leader and its epoch
//	../bootstrap.checkpoint  the first records of a new cluster
//
// A journal keeps these files and the image, and one of two types drives it.
//
// With a [Quorum], this node is the only voter. [Open] replays the newest snapshot and the log after it, raises the
// leader epoch and appends a leader change. [Quorum.Submit] asks package controller to turn a command into records. It
// replays, appends and syncs the records, publishes the new image to all subscribers, and only then returns. New
// records and records read at the start go through the same replay code.
//
// A [Leader] adds to a Quorum what other brokers need, and [Local] connects the broker in the same process to it.
//
// With an [Observer], remote controllers decide. It copies their log and publishes the committed part. The next two
// paragraphs describe a Quorum.
//
// Concurrency: all methods are safe for concurrent use. Commands run one at a time. Subscribers are called in sequence
// on the command's goroutine, and must not call Submit.
//
// Durability: a change is synced before it becomes visible. After a failed write or sync, every later command fails
// with [ErrFailed]. A full disk is the exception to both rules; see full.go.
//
// Source: Kafka 4.3.1 KafkaRaftClient, KafkaRaftLog, SnapshotGenerator; KIP-595, KIP-630, KIP-853.
package quorum
