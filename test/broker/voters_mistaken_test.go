package broker_test

import (
	"testing"

	"tidemark/test/harness/brokertest"
)

func TestNewVotersMustListTheSameVoters(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		const key = "controller.quorum.voters"
		nodes := brokertest.NewTrio(t, nil)
		nodes[0].Properties[key] = "0@" + nodes[0].Address + ",1@" + nodes[1].Address
		nodes.Launch()
		nodes[0].AwaitNotReady("lists voters 0 and 1, but node 1 lists voters 0, 1 and 2")
		nodes[2].AwaitNotReady("lists voters 0, 1 and 2, but node 0 lists voters 0 and 1")
		nodes[0].Stop()
		nodes[0].Properties[key] = nodes[1].Properties[key]
		nodes[0].Launch()
		nodes.AwaitReady()
	})
}
