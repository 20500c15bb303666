// Package broker wires a node together from its parts, and owns the order of its start and stop. It passes the real
// clock, disk and random numbers to the folders below.
//
// Each role of a node is one type in a role_*.go file, whose methods list its start in order. Only pickRole asks which
// role a node has. A part registers its stop where it is started, under one of the stages in stop.go.
//
// The roles share this wiring: base (what every node has), disks, service (partitions, coordinators and the server for
// clients), membership (a broker of a cluster) and controllership (a controller of a cluster). The rules are in the
// packages below:
//
//	single        the broker of a single node: registration, directories, moves
//	member        a broker of a cluster: controllers, session, lost logs; the view of a standby
//	control       the controller: checks of its settings, the cluster id, first users, periodic elections
//	readonly      finds partitions in any folders, and builds their image
//	ownership     whether the node may use its directories, and claiming them
//	listeners     sockets, TLS and logins, and connections to other nodes
//	access        ACLs in force, and refusals to drop a protection
//	dryrun        stand-ins for the disk, the sockets and the log, with which [Check] runs the checks of a start
//	coordination  the coordinators of transactions, groups and share state, as one
//	tiers         the store of tiered storage, its metadata topic and its tasks, as one
//	settings      the configs in force, and what the parts derive from them
//	features      the feature levels that a node implements
//	budget        memory, file descriptors and connections
//	scheduler     all delayed and periodic work
//	loggers       the loggers and their levels
//	ids           random and derived ids
//
// Concurrency: a [Broker] is started once and stopped once. Its other methods are safe for concurrent use.
//
// May import: every other folder.
package broker
