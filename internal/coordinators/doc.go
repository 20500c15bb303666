// Package coordinators has groups and transactions: state machines without I/O, and what runs them.
//
//   - group: membership and committed offsets of all four kinds of groups
//   - streams: topologies and tasks of streams groups
//   - txn: transactions
//   - share: the records that a share group has in flight; their stored state, fetches and dead letters lie below it
//   - coordinator: runs the state machines on the internal topics
//
// May import: base, java, kafka, storage, security, config, cluster.
package coordinators
