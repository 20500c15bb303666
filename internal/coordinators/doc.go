// Package coordinators contains the group, transaction and share coordinators: state machines that do no I/O, and the
// runtime that drives them.
//
//   - group: membership and committed offsets of all four kinds of groups
//   - streams: topologies and tasks of streams groups
//   - txn: transactions
//   - share: the records that a share group has in flight; subpackages handle stored state, fetches and the DLQ
//   - coordinator: runs the state machines on the internal topics
//   - txnrecovery: keeps transactions consistent across a power loss
//
// May import: base, java, kafka, storage, security, config, cluster.
package coordinators
