// Package cluster decides who leads and who copies.
//
//   - controller: the rules for topics, brokers and elections, without I/O
//   - peer: connections to other nodes
//   - quorum: the metadata log, as its voter or as an observer
//   - replica: a partition with its role, high watermark and followers
//
// May import: base, java, kafka, storage, security, config.
package cluster
