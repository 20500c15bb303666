// Package broker assembles a broker from its parts. It opens the log directories and the metadata log, loads the
// partitions, registers the broker, and accepts clients once every partition can answer. It owns the order of start and
// stop, the scheduler, the real clock and the admin port.
//
// A start locks the log directories and checks them without writing. It then opens the metadata log, loads and recovers
// the partitions, gives them the roles of the newest image, registers and unfences the broker (which raises the leader
// epochs), and serves. A stop runs in reverse and writes the clean markers last.
//
// With process.roles=broker, the broker is a member of a cluster whose controllers are other nodes. The member*.go
// files hold its start, its session with the controller and the checks of its directories.
//
// Concurrency: a [Broker] is started once and stopped once. Its other methods are safe for concurrent use.
//
// May import: every other folder.
package broker
