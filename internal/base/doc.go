// Package base has what the standard library lacks. Nothing here knows Kafka.
//
//   - await: a sleep and a signal that a context can end
//   - memlimit: the memory limit of the process, which rejects work that does not fit
//   - network: TCP and name lookups behind an interface
//   - ordered: a sorted map that never changes, and the difference between two of them
//
// May import: no other folder.
package base
