// Package base has what the standard library lacks. Nothing here knows Kafka.
//
//   - ordered: a sorted map that never changes, and the difference between two of them
//
// May import: no other folder.
package base
