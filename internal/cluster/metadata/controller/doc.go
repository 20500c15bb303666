// Package controller contains the rules for changing the cluster metadata. From a metadata image and a command, it
// computes the records for the metadata log and the command's result.
//
// It does no I/O. [Controller.Decide] is a pure function of the image, the next offset of the log, the command and a
// source of random ids. The caller appends the records, replays them, and only then responds.
//
// A rejection is an *[Error] with one of the Err… reasons, which package api maps to wire codes, and the text that
// Kafka sends. A command for several things (topics, resources) rejects each separately, in its result.
//
// Other differences from Kafka:
//
//   - The leaders of new partitions rotate over brokers instead of racks. Replicas are still spread across racks.
//   - A broker in controlled shutdown never gets new replicas, even after a controller restart.
//   - A pause of the controller's own process does not count against broker sessions.
//   - The controller cannot perform a ZooKeeper migration, but preserves the record of a finished one.
//   - A rejected UpdateFeatures request changes nothing. Kafka may upgrade kraft.version before it finds the error.
//
// Concurrency: a Controller has no state; Decide may be called from any
// goroutine, but two decisions on the same image may contradict each other.
//
// Two bugs of Kafka 4.3.1 are deliberately not reproduced. Its controller resigns if an election picks a last known
// leader that a reassignment has removed; that broker is skipped here. It can also keep deleted topics and cleared
// eligible replicas in its indexes, and then fails or writes a change twice.
//
// Source: Kafka 4.3.1 org.apache.kafka.controller; KIP-631, KIP-746, KIP-858,
// KIP-966.
package controller
