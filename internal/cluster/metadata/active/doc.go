// Package active implements the active controller for one leader epoch. It executes commands, tracks broker sessions,
// serves the metadata log to observers, and changes the voter set. Its records are committed through a [Consensus].
// A single node has no sessions, observers or other voters, and uses only the [Writer].
//
// The only state that a [Controller] keeps outside the log is what the brokers have reported, which its successor
// rebuilds, so it is simply discarded when the node loses leadership. It runs nothing in the background.
//
// Concurrency: all methods are safe for concurrent use. A write holds writeMu from its decision to its commit. Fetches
// and leadership confirmations do not hold it.
//
// Source: Kafka 4.3.1 QuorumController, BrokerHeartbeatManager, LeaderState, AddVoterHandler, RemoveVoterHandler,
// UpdateVoterHandler; KIP-595, KIP-631, KIP-853.
package active
