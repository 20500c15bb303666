package scenario

import (
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/cluster"
	"tidemark/vfs/faultfs"
)

// FullDataDiskOptions describes the cluster of [FullDataDisk]. Its healthy broker must not be fenced.
var FullDataDiskOptions = cluster.Options{Brokers: []cluster.Program{cluster.Go},
	Settings: map[string]string{"broker.session.timeout.ms": "30000"}}

// FullDataDisk adds a broker and fills the disk of its partitions. Its metadata log has a directory of its own. In the
// end, the controller's program takes over both.
func FullDataDisk(t *testing.T, c *cluster.Cluster) {
	m, n := Membership{Cluster: c}, c.AddBroker(cluster.Go)
	data := n.Dir()
	n.Settings["metadata.log.dir"] = filepath.Join(filepath.Dir(data), "metadata")
	var full atomic.Bool
	noSpace := faultfs.Func(func(op faultfs.Op, name string) error {
		if full.Load() && op == faultfs.WriteAt && strings.HasPrefix(name, data) {
			return syscall.ENOSPC
		}
		return nil
	})
	n.Configure = func(o *broker.Options) { o.FS = faultfs.Wrap(o.FS, noSpace) }
	m.CreateTopic(t, "early", nil, []int32{1})
	n.Launch(t)
	early := n.FirstMetadata(t.Context(), "early")
	n.AwaitReady(t)
	if first := <-early; first.Topics[0].ErrorCode != 0 {
		t.Errorf("a client that connected during the start got %+v", first.Topics)
	}

	m.Seed(t, "filled", 2, 1)
	m.ElectPreferred(t, "filled")
	m.WaitInSync(t, "filled")
	full.Store(true)
	m.fill(t, "filled")
	m.WaitFor(t, "filled", "another leader", func(p cluster.Partition) bool { return slices.Equal(p.ISR, []int32{1}) })
	m.Seed(t, "late", 2, 1)
	full.Store(false)
	m.ElectPreferred(t, "filled")
	m.ElectPreferred(t, "late")
	m.fill(t, "filled")
	m.holds(t, "filled", 3*seeded, n, m.Broker(1))

	m.Seed(t, "sole", 2)
	n.RestartAs(t, c.Controllers[0].Program)
	m.holds(t, "sole", seeded, n)
}
