// Package cluster groups the packages for cluster metadata, replication and tiered storage.
//
//   - metadata/controller: the rules for topics, brokers and elections, without I/O
//   - health: the rules by which a node that cannot serve steps aside, without I/O
//   - peer: connections to other nodes
//   - suggestion: the command lines that logs and reports suggest to an operator
//   - metadata/metalog: the files of the metadata log
//   - metadata/voter: consensus on that log, using etcd's Raft library
//   - metadata/active: the active controller of one epoch
//   - metadata/rafttransport: the connections of a controller to the other controllers
//   - noderpc: requests between nodes, for diagnostics and unclean recovery
//   - metadata/quorum: the metadata of a running node: as a single node, as one of the controllers, or as a broker
//   - replica: a partition with its role, high watermark and followers
//   - tiered/remotemeta: reads and writes the topic that lists the remote segments
//   - tiered/tiering: copies segments to remote storage, and deletes them there
//
// May import: base, human, java, kafka, storage, security, config.
//
// In a cluster with Kafka nodes, some features need Tidemark on other nodes too. A leader ignores its own wrong clock
// only with a Tidemark follower in its ISR. Repairing the metadata log without an active controller needs another
// Tidemark voter, and an active controller with a slow disk yields only to Tidemark voters. Giving up individual
// partitions, and the 2 seconds before fencing, need metadata.version 3.7-IV2 or later. A controller that runs Kafka
// does not delay the leadership of a broker that has returned. A broker that runs Kafka does not report its health, and
// counts as healthy if it responds. As a leader, it waits up to replica.lag.time.max.ms for a follower that has left
// the ISR without being fenced.
//
// Unlike in Kafka, a broker exits if it is unregistered or replaced, and replication throttles count only records.
package cluster
