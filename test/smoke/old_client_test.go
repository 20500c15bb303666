//go:build oracle

package smoke

import (
	"net"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
)

func TestScalaClientsOfKafka08(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Controller: cluster.Go, Brokers: cluster.AllGo, Settings: node.LongSessions})
	c.CreateTopic(t, "old", nil, []int32{3, 2, 1})
	host, port, err := net.SplitHostPort(c.Broker(1).Addr)
	must.Succeed(t, err)
	run := func(want string) {
		t.Helper()
		r := oracle.Get(t, oracle.Version).RunWithKafka08(t, "testdata/OldClient.java", host, port, "old")
		if r.Exit != 0 || r.Stdout != want+"\n" {
			t.Errorf("got %+v, want %s", r, want)
		}
	}
	run("replicas=3 start=0 end=400 byTime=400 read=400")
	c.WaitInSync(t, "old")
	c.Broker(3).Stop(t)
	c.WaitFor(t, "old", "a new leader", func(p cluster.Partition) bool {
		return p.Leader >= 0 && len(p.OfflineReplicas) == 1
	})
	run("replicas=2 start=0 end=800 byTime=800 read=800")
}
