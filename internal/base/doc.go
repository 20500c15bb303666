// Package base groups general-purpose utilities that do not depend on Kafka.
//
//   - await: a sleep and a signal that a context can cancel
//   - cgroups: the control groups of the process
//   - lists: set operations on slices
//   - locks: mutexes that let a simulated clock run
//   - memlimit: the memory limit of the process, which rejects work that does not fit
//   - network: TCP and name lookups behind an interface
//   - ordered: an immutable sorted map, and the difference between two of them
//   - parallel: a loop whose iterations run on a limited number of goroutines
//   - pool: reuse of large objects that does not keep them alive
//
// May import: no other folder.
package base
