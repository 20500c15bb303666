// Package scenario holds the cluster tests that are written once for simulated and real nodes. test/sim runs them on
// Tidemark alone, and test/interop/cluster beside Kafka.
//
// Unless its comment says otherwise, a scenario needs a running cluster with three brokers, and leaves it running.
// Each uses its own topics, so that several can share a cluster.
package scenario
