//go:build synctests

package sim

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/simnet"
	"tidemark/test/harness/tierednode"
)

// Neither an upgraded node nor a prepared disk snapshot has a check marker, but only the former may accept writes.
func TestBucketOutageAfterAnUpgradeAndAfterASnapshot(t *testing.T) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		const addr = "127.0.0.1:9092"
		n := node.Simulated(t, nw.Host("node"), map[string]string{"tidemark.admin.listener": "",
			"listeners": "PLAINTEXT://" + addr, "advertised.listeners": "PLAINTEXT://" + addr})
		n.Standalone, n.Addr, n.Network = true, addr, n.Host.NewProcess()
		f := tierednode.New(t, n, s3test.FakeOn(t, nw.Host("s3")))
		f.Start()
		f.Create()
		f.Write(10)
		f.AwaitCopies()
		time.Sleep(time.Second)
		n.Stop(t)
		f.Server.Set(s3test.Fault{Fail: true})

		tierednode.ImitateFormat4(t, n.FS, n.Dir())
		f.Start()
		f.Write(1)
		n.Stop(t)

		must.Succeed(t, n.FS.Remove(filepath.Join(n.Dir(), layout.RemoteCheckedFile)))
		f.Start()
		n.AwaitLog(t, "cannot be compared with the bucket")
		n.Stop(t)
	})
}

// A broker that finds a log missing writes a new id to meta.properties, which is also how it recognizes a copy.
func TestDirectoryWithANewIDIsNotACopy(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo, Tiered: true}, func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", map[string]string{"remote.storage.enable": "true"}, []int32{1})
		c.CreateTopic(t, "lost", nil, []int32{1})
		fillBatches(t, c, 1)
		time.Sleep(2 * time.Minute) // for the checkpoints, and for the record of the comparison with the bucket
		n := c.Broker(1)
		n.Kill(t)
		must.Succeed(t, n.FS.RemoveAll(n.Dir()+"/lost-0"))
		c.Store.Set(s3test.Fault{Fail: true})
		n.Start(t, "--accept-lost-logs")
		n.AwaitLog(t, "has a new id")
		fillBatches(t, c, 1)
		if strings.Contains(n.Log(), "are copies") {
			t.Error("the broker takes its log directory for a copy")
		}
		c.Store.Heal()
	})
}
