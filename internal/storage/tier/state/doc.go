// Package state has the records of __remote_log_metadata, and the rules about them. It does no I/O.
//
// A [Table] replays the records. [Lineage] picks the segments that belong to a log, by its leader epochs. A [View] adds
// the log's offsets, and says what its leader must copy, where the log starts, and what may be deleted.
//
// Kafka: RemoteLogMetadataSerde, RemoteLogMetadataCache, and the rules in RemoteLogManager.
package state
