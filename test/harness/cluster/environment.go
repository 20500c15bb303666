package cluster

import (
	"testing"
	"time"

	"tidemark/internal/base/network"
	"tidemark/internal/offline/verify"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
)

// environment is where the nodes run: as processes on loopback, or in a simulation.
type environment interface {
	// place gives a new node its host, disk and addresses.
	place(n *Node)
	started(t testing.TB, n *Node)
	clientNetwork() network.Network
	startS3(t testing.TB) *s3test.Server

	hold(held traffic, from, to *Node)
	heal()
	setLatency(oneWay time.Duration)
	// reaches reports whether a node gets responses from a controller.
	reaches(from, controller *Node) bool
	lastSent(from, to *Node) []byte

	runTool(t testing.TB, stdin, name string, args []string) proc.Result
	// onRealDisk passes a server.properties to a tool that formats the node's log directories or reads their ids.
	onRealDisk(t testing.TB, n *Node, tool func(config string))
	// verifyFiles and verifyBucket do the work of "tidemark log verify".
	verifyFiles(t testing.TB, n *Node)
	verifyBucket(t testing.TB, topic string) ([]verify.Finding, error)
}
