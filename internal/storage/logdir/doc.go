// Package logdir manages the log directories of a node (log.dirs). It locks them, loads and recovers their partitions,
// creates, moves and deletes partitions, and runs the periodic work: flush, checkpoints, retention and checksum
// scrubbing. If a disk fails, its directory goes offline. If a disk is merely full, its directory stays online.
//
// A "directory" is an entry of log.dirs, and a "partition directory" holds one log in it.
//
// In each directory, the package owns .lock, .kafka_cleanshutdown, meta.properties and the recovery-point-, log-start-
// and replication-offset-checkpoint files. Partition directories belong to package commitlog, except for the log start
// offset markers (startmarkers.go). The directory of the metadata log belongs to package metalog.
//
// Running out of file descriptors never takes a directory offline.
//
// Concurrency: a [Manager] is safe for concurrent use. Its lock guards the map of partitions and the state of the
// directories, and is never held while a log is opened, flushed or closed. Lock order: Manager before Log.
//
// Durability: checkpoint files are replaced atomically (write, sync, rename, sync the directory). The clean shutdown
// marker is removed before the first log is opened. It is written again only after every log of the directory was
// flushed, closed and checkpointed without error.
//
// Source: Kafka 4.3.1 LogManager, CheckpointFile; KIP-112 (failed directories), KIP-858 (directory ids).
package logdir
