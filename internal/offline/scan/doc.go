// Package scan reads a range of a log once, decodes its records on all cores, and delivers the results in log order.
// Every tool that searches or counts records builds on it.
//
//	one goroutine                       one for each core             the caller
//	reads chunks of whole batches  →    decode a chunk and add   →    takes the parts, and the
//	and verifies their checksums        its records to a [Part]       corruption between them, in order
//
// [Batches] runs only the first step, and [Records] runs all three. Both skip the parts of the log that cannot hold a
// record of the range. [Files] is like Records, but reads whole files. For a running cluster, a [Source] takes
// the place of the first step.
//
// Memory does not grow with the log, the compression ratio or the number of matches: each step waits while the next one
// is behind. A batch that exceeds the read-ahead limit is processed on its own.
package scan
