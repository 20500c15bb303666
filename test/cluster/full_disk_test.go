//go:build cluster

package cluster

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/proc"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// The second broker runs inside the test, which fills the disk of its partitions. Its metadata log has a directory of
// its own. In the end, Kafka takes over both.
func TestFullDiskBesideAMetadataDirectory(t *testing.T) {
	t.Parallel()
	m := membership{Cluster: Start(t, Options{Brokers: []Kind{Go}})}
	n := m.AddBroker(Java)
	n.Settings["metadata.log.dir"] = t.TempDir()
	var full atomic.Bool
	disk := faultfs.Wrap(vfs.OS(), faultfs.Func(func(op faultfs.Op, name string) error {
		if full.Load() && op == faultfs.WriteAt && strings.HasPrefix(name, n.Dir) {
			return syscall.ENOSPC
		}
		return nil
	}))
	m.mu.Lock()
	m.pids[n.ID] = os.Getpid()
	m.mu.Unlock()
	b, err := broker.Start(t.Context(), broker.Options{Properties: n.Settings, FS: disk})
	must(t, err)
	defer func() { must(t, b.Stop(context.Background())) }()
	n.Conn = m.security.dialer().To(n.Addr, proc.Patience)
	defer n.Conn.Close()

	m.seed(t, "filled", 2, 1)
	m.ElectPreferred(t, "filled")
	m.WaitInSync(t, "filled")
	full.Store(true)
	m.fill(t, "filled")
	m.WaitFor(t, "filled", "another leader", func(p Partition) bool { return slices.Equal(p.ISR, []int32{1}) })
	m.seed(t, "late", 2, 1)
	full.Store(false)
	m.ElectPreferred(t, "filled")
	m.ElectPreferred(t, "late")
	m.fill(t, "filled")
	m.holds(t, "filled", 3*seeded, n, m.Broker(1))

	m.seed(t, "sole", 2)
	must(t, b.Stop(t.Context()))
	n.Start(t)
	m.holds(t, "sole", seeded, n)
}
