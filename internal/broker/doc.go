// Package broker assembles a node from its components, and defines the order of startup and shutdown. It passes the
// real clock, disk and random source to the lower layers.
//
// Each node role is a type in a role_*.go file, whose methods list the startup steps in order. Only pickRole branches
// on the role. A component registers its shutdown function where it is started, under one of the stages in stop.go.
//
// The roles share this wiring: base (common to all nodes), disks, service (partitions, coordinators and the server for
// clients), clusterBroker and clusterController. The logic is in the subpackages:
//
//	single        the broker of a single node: registration, directories, moves
//	lifecycle     a broker in a cluster: registration, heartbeats, lost logs, controlled shutdown; standby mode
//	control       the controller: checks of its settings, the cluster id, first users, periodic elections
//	readonly      finds partitions in any directories, and builds their image
//	ownership     whether the node may use its directories, and claiming them
//	listeners     sockets, TLS and SASL, and connections to other nodes
//	access        ACLs, and startup checks for protections that would be ignored
//	dryrun        the simulated disk, sockets and logger with which [Check] runs the startup checks
//	peercheck     tries a node's settings against its peers, for [Check]
//	coordination  the transaction, group and share coordinators
//	tiers         tiered storage: the object store, remote log metadata and the leader's tasks
//	settings      the effective configs, and the component settings derived from them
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
