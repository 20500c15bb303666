// Package streams assigns the tasks of a Kafka Streams application to its members (KIP-1071).
//
// An application sends a [Topology]. [Topology.Plan] compares it with the topics that exist, and derives the number of
// tasks and the internal topics. [Plan.Assign] gives each member a target assignment. [Progress.Reconcile] moves one
// member to its target, so that a task is never active twice and never runs twice in one process.
//
// The package is pure. Members, epochs, timers and records belong to package group.
//
// Where Kafka's result depends on the order of a Java hash table, this package uses the same order. An application then
// gets the same partition counts, tasks and texts from both brokers. Only the order within a bucket may differ,
// so the assignor can break a tie between two members the other way.
//
// As in Kafka 4.3, a group's topology cannot change, and static membership, pattern subscriptions and warm-up tasks are
// not supported. The client's num.standby.replicas has no effect; the group config streams.num.standby.replicas has.
//
// Source: Kafka 4.3.1 InternalTopicManager, StickyTaskAssignor, CurrentAssignmentBuilder; KIP-1071.
package streams
