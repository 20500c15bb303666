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
package sim
