// Package batchlog reads the batches of a .log file that may be corrupt.
//
// A [record.Scanner] follows the length fields of a file and checks nothing else. This package adds two things, so that
// the broker, the cleaner and the offline tools agree on what is corrupt:
//
//   - A [Reader] decides whether a batch is valid at its position: its offsets must increase and stay inside the
//     segment, and optionally its checksum must match.
//   - A [Search] finds the next good batch after corruption, in bounded time and memory.
//
// The checksum of a batch covers neither its length nor its base offset. A wrong length is therefore detected only at
// the position where the next batch should begin, and a wrong base offset only by comparison with the neighbors.
//
// Code above the storage engine reads a log in one of three ways, which all apply these rules: commitlog.Reader.Batches
// for an open log, rawlog.Cursor for raw files, and package scan for a parallel scan. In each, corruption is an
// error unless the caller asks to continue. [Split] and [Records] parse bytes that were already fetched.
//
// Corruption is reported as a *record.CorruptError. Every other error comes from the file.
package batchlog
