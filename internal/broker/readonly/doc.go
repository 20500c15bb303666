// Package readonly finds the partitions in a copy, a snapshot, a mounted disk or single folders, so that a broker can
// serve them without changing anything. They are opened on a file system that keeps every change in memory. The package
// builds a fixed image from the folders and, if one of the log directories has a metadata log, from that log.
//
// A partition in a bucket becomes an empty folder in memory that continues its remote segments, so it is read like any
// tiered log.
package readonly
