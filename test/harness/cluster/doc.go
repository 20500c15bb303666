// Package cluster runs clusters for tests, puts workloads and faults on them, and checks that nothing was lost.
//
// The nodes of a [Cluster] are either simulated in a testing/synctest bubble, or processes of Tidemark and Kafka on
// loopback. Everything else in this package works on both:
//
//   - A [Workload] is a set of clients that record what the cluster has acknowledged and shown to them.
//   - A [FaultRun] injects one [Fault] after another while workloads run.
//   - [Workload.Check] is the ledger checker. It compares the clients' history with the files of every replica, the
//     remote segments and the metadata log.
//
// On the real clock, a busy machine can fence a healthy broker at any moment, and a test must hold even then.
package cluster
