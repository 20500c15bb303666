// Package quorum provides a running node with the cluster metadata, and submits changes to the active controller. One
// of three types manages the node's metadata log, and each publishes only committed records:
//
//   - [Standalone] is a single node. It executes commands, and appends and syncs their records itself.
//   - [Observer] is a broker in a cluster. It fetches the log from the active controller and sends commands to it.
//   - [Controller] is a controller that other nodes can join. It is an Observer that also votes (package voter), and
//     executes commands while it is the leader (package active).
//
// # Standalone
//
// [Open] replays the newest snapshot and the log after it, raises the leader epoch and appends a leader change.
// [Standalone.Submit] runs a command through the same active.Writer as a cluster, but commits a batch by syncing it.
// Subscribers run on the command's goroutine, and must not call Submit. After a failed write or sync, every later
// command fails with [ErrFailed]. On a full disk, the log uses its reserved space as a voter does. Without a reserve
// it continues in memory, so that the node can still start and delete topics.
//
// # Controller
//
// Each of its goroutines has a file:
//
//   - controller_participate.go runs Raft or fetches like an observer. It is the only writer of the log and of
//     quorum-state. controller_raft.go drives the Raft library, and controller_election.go speeds up failover.
//   - observer_publish.go replays the committed records.
//   - controller_active.go opens an active.Controller for each epoch in which the node is the leader.
//     controller_consensus.go connects it to Raft.
//   - controller_register.go registers the controller and joins the voter set.
//   - controller_log.go logs changes in the quorum.
//
// The first goroutine takes no lock that a replay or a snapshot holds, so large metadata cannot cause an election.
//
// In a mixed quorum, kafka-metadata-quorum shows a Tidemark controller as lagging while a Kafka controller is active,
// and the second Kafka controller to stop may log "Graceful shutdown of RaftClient failed". Both are harmless. If all
// controllers are replaced at once, and Kafka has added or removed a voter since its last election, Tidemark's first
// election needs a majority of the previous voters.
//
// Unlike in Kafka, voters are identified by node id. After a disk or an address changes, a dynamic quorum updates
// itself without remove-controller and add-controller. Adding or removing a voter fails unless a majority of the
// resulting quorum responds. A new voter must run Tidemark, and must not share its id with a separate broker.
//
// Concurrency: all methods are safe for concurrent use.
//
// Kafka voters get responses to Vote, BeginQuorumEpoch and EndQuorumEpoch, but never a vote. The Vote of a Kafka 3
// voter, and a Fetch while no leader is known, wait briefly for the next leader. Unlike in Kafka, Fetch returns only
// committed records.
//
// Source: Kafka 4.3.1 KafkaRaftClient; KIP-595, KIP-630, KIP-853.
package quorum
