// Package member is a broker of a cluster: one that registers with a controller and shares partitions with other
// brokers. [Controllers] finds controllers on other nodes, [Member] registers, sends heartbeats (session.go) and
// reports the state of the disks, and [Standby] is what the clients of a standby see.
//
// A member starts with the calls CheckCluster, Observe, CatchUp, Register, Load and Unfence, and their order protects
// the data of the other brokers. It touches no log before it has caught up, because its own copy of the metadata may be
// older than its logs. It takes on no role before it has registered, because until then the roles are those of its last
// run.
package member
