// Package cluster decides who leads and who copies.
//
//   - controller: the rules for topics, brokers and elections, without I/O
//   - peer: connections to other nodes
//   - metalog: the files of the metadata log
//   - voter: the consensus on that log, around etcd's Raft library
//   - office: the active controller of one epoch
//   - links: the connections of a controller to the other controllers
//   - inquiry: questions from any node to any other, for the operator
//   - quorum: the metadata of a running node: as a single node, as one of the controllers, or as a broker
//   - replica: a partition with its role, high watermark and followers
//   - tierlog: reads and writes the topic that lists the remote segments
//   - tiering: copies segments to remote storage, and deletes them there
//
// May import: base, human, java, kafka, storage, security, config.
package cluster
