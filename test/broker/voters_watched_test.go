package broker_test

import (
	"testing"

	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
)

func TestOperatorSeesTheQuorum(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		nodes := brokertest.NewTrio(t, nil)
		nodes.Start()
		eventually.True(t, "sums that count the cluster once", func() bool {
			var active, brokers float64
			for _, n := range nodes {
				all := brokertest.Scrape(t, n.Broker)
				active, brokers = active+all["controller_active"], brokers+all[`controller_brokers{state="active"}`]
			}
			return active == 1 && brokers == 3
		})
		for _, n := range nodes {
			n.AwaitAnswer("/ready", "ready\nThe active controller is node ")
		}

		nodes[2].Stop()
		for _, n := range nodes[:2] {
			n.AwaitAnswer("/ready", "no response from voter 2. If one more voter stops")
			brokertest.CheckSamples(t, n.Broker, brokertest.Samples{`quorum_voter_missing{voter="2"}`: 1})
		}
		nodes[1].Stop()
		nodes[0].AwaitAnswer("/why", `"cause":"no-controller"`)
	})
}
