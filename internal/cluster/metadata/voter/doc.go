// Package voter runs Raft on a controller's metadata log. The library go.etcd.io/raft/v3 handles elections,
// replication, commits and membership changes. No other package imports it, and no code here counts votes or
// acknowledgements.
//
// Kafka's own files are the library's storage, so the directory is that of a valid KRaft voter at every moment:
//
//	in Raft                      in Kafka
//	node id                      node.id + 1
//	term and vote                leaderEpoch and votedId in quorum-state
//	entry i                      the record at offset i-1, so an index is also a log end
//	a new leader's empty entry   the LeaderChange batch
//	a change of configuration    a batch with a VotersRecord
//	commit index                 the high watermark, which is not stored
//	snapshot                     a checkpoint file, which the caller copies
//
// The last entry of a batch carries the whole batch, and the others are placeholders. Only complete batches cross the
// network and reach the disk.
//
// A controller may vote ("has a vote") only while it has a quorum-state file. [Recover] and [Voter.Receive] remove that
// file when records may have been lost, and only [Admit] and [Repair] create it.
//
// An old copy of the directory is detected only if a leader remembers more of that voter's log than the copy has. The
// library applies a voter change when it is committed, and Kafka when it is appended, so the voters must not change
// while the quorum includes Kafka controllers.
//
// quorum-state has no checksum, so at startup it can only be compared with the log. A changed digit can go unnoticed.
// That is unsafe only if the node had stopped in an epoch of which it has no record, because it could vote again.
//
// No checksum covers a batch's leader epoch either. That of a final leader change is compared with
// leader-epoch-checkpoint or a snapshot. If those are lost too, only quorum-state limits it.
//
// In the simulation, only a minority of the voters loses files at a time. A loss during a voter change can stop the
// quorum, so runs that allow one do not check that it recovers.
//
// Concurrency: the package has no sockets, timers or goroutines. One goroutine at a time may call it for one log. While
// a [Voter] is in use, nobody else may append to that log, truncate it or commit.
//
// Source: Kafka 4.3.1 QuorumState, LeaderState; KIP-595, KIP-853.
package voter
