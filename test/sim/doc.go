// Package sim tests whole clusters on a simulated clock, network and disk, with default timeouts. It shows that no
// crash, power loss, pause or network partition loses or changes what a cluster has acknowledged.
//
//	go test -tags synctests ./test/sim
//	TIDEMARK_SEED=1000 TIDEMARK_SCALE=50 go test -tags synctests ./test/sim -run RandomFaults -timeout 2h
//
// The second command runs 1 000 seeds. A failure prints its seed, its fault schedule and the logs of the nodes.
//
// The build tag belongs to franz-go. Without it, that client holds a sync.Mutex while it waits for the network, which
// stops the simulated clock.
//
// TestOverlappingFaults starts faults before the earlier ones have ended, but leaves one good copy of each committed
// record. A seed can fail, rarely, by removing the only copy of uncommitted records, after which the leader waits for
// accept-loss. Without fsync, its elections wait for all replicas, because the good copy may return last. Half of the
// seeds with fsync do not wait, and there no disk drops the synced end of a log, because
// doc/guides/offline-partitions.md describes that as a limit.
//
// The simulation has these limits:
//
//   - Corruption only hits batches that are at least five seconds old, because newer ones are in the page cache.
//   - A full disk spares the metadata log, which on a real disk has reserved space.
//   - A pause stops a node's sockets, but not its timers or disk.
//   - Simulated nodes cannot use zstd or Kerberos.
package sim
