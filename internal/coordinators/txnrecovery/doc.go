// Package txnrecovery lets transactional applications continue after a power loss, which leaves an independent prefix
// of each log. A partition can then be ahead of the transaction coordinator, or behind it.
//
//   - [Resolver] ends the transactions that are open in a partition, but that no coordinator will end.
//   - [Epochs] tells a coordinator whether partitions have producer epochs that it has lost.
//   - [Syncer] syncs the other logs of a transaction that includes a topic with flush.messages=1.
//
// A hanging transaction is open in a partition, but no coordinator will write its marker. Transactions v1 and v2 are
// the protocols before and after KIP-890.
//
// The package stores nothing. Each election repeats the checks, so a restart or a leader change cannot interrupt them.
//
// Brokers use node RPCs for all three. ListTransactions could not prove that a producer is unknown: it omits the ids
// that ACLs hide, and does not say which partitions it covers. A Kafka broker therefore provides no evidence.
//
// Recovery has these limits:
//
//   - If all replicas of a partition lose the later records of a transaction, its earlier records stay open. They are
//     aborted when the transaction times out. But if the producer is still running and commits again before that, it
//     commits them too.
//   - With transactions v1, all transactions of a producer instance share one epoch. As in Kafka, a transaction that is
//     not durable can therefore get the outcome of an earlier or later one.
//   - As in Kafka, if a producer epoch is lost and no running broker has seen it, the coordinator issues it again. Two
//     producer instances can then share it.
//   - Brokers that run Kafka do not sync for a transaction's commit, and do not end hanging transactions. Tidemark does
//     not end one either if its coordinator might be a Kafka broker.
package txnrecovery
