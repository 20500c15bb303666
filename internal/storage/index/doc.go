// Package index implements the three indexes of a segment: .index ([OffsetIndex]), .timeindex ([TimeIndex]) and
// .txnindex ([TxnIndex]). Each file is a sorted array of fixed-size, big-endian entries without header or checksum.
// This package never reads the log. Package segment decides which entries to write, and rebuilds an index that is
// corrupt ([CorruptError]) or missing (fs.ErrNotExist).
//
// All indexes, local or [Remote], use the interpolation search in search.go. It usually needs one read, and its worst
// case is below that of a binary search.
//
// Unlike in Kafka, no index is mapped into memory. Pages are read through a [Cache] that all indexes share, and
// descriptors come from package filecache. The number of segments is therefore limited neither by vm.max_map_count nor
// by the limit on open files, and a disk fault is an error instead of a signal.
//
// Opening an index does no I/O. The first use creates a missing offset or time index as a sparse file of full size.
// Until Trim truncates the file to its entries, their number exists only in memory, so after a crash the index must be
// rebuilt.
//
// An open index keeps a checksum of each page in memory, as far as it has written or read the file from its start. A
// page that changes on disk afterwards is reported as corrupt when it is read again.
//
// APFS may allocate sparse files in full, which takes 20 MiB per partition unless segment.index.bytes is lowered.
//
// Concurrency: all methods are safe for concurrent use. Writers exclude each other. Once an index is loaded, readers do
// not wait for a writer's I/O: they copy the entry count and the generation, and start over if the generation has
// changed. Lock order: table.wmu, table.mu, then the locks of package filecache.
//
// Durability: appends reach only the page cache until Sync. Buffered entries must be written before that.
//
// Source: Kafka 4.3.1 AbstractIndex, OffsetIndex, TimeIndex, TransactionIndex, LazyIndex; KIP-33 (time index), KIP-98
// (transaction index).
//
// The code uses these terms:
//
//   - A page is up to 4 KiB of whole entries. It is the unit of the cache and of the checksums.
//   - A window is a run of pages that a search reads in one request.
//   - A sample is an entry that a search has remembered, so that later searches need fewer reads.
//   - A generation identifies the content of an index. It changes when entries are removed.
package index
