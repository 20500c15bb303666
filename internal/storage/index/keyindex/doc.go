// Package keyindex writes and reads the key index of a segment: a hash table from record keys to blocks of the log.
//
// A block is a run of whole batches of about 16 KiB. The table stores only a part of each hash, so a search may return
// a block that lacks the key, but never misses one that has it. Blocks include their range of timestamps, so that a
// search for a key in a time range needs no other index.
//
// Whatever the size of the segment, a search reads the footer, one directory entry, one bucket and the matching blocks.
// Each page of 512 bytes has its own checksum, and a fingerprint ties the file to one state of the log, so the file
// needs no sync. doc/internals/format-tidemark.md describes the layout.
//
// An index does not count toward retention.bytes. A build needs up to 8 bytes of temporary disk space per record. A
// segment that is edited but keeps its size and modification time needs its index deleted.
package keyindex
