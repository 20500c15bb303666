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
package cluster
