//go:build oracle

package cluster

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// The second broker runs inside the test, which fills the disk of its partitions. Its metadata log has a directory of
// its own. In the end, Kafka takes over both.
func TestFullDiskBesideAMetadataDirectory(t *testing.T) {
	t.Parallel()
	m := membership{Cluster: Start(t, Options{Brokers: []Kind{Go}, // the healthy broker must not be fenced
		Settings: map[string]string{"broker.session.timeout.ms": "30000"}})}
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
	n.Conn = m.security.dialer().To(n.Addr, proc.Patience)
	defer n.Conn.Close()
	m.CreateTopic(t, "early", nil, []int32{1})
	early := firstAnswer(t.Context(), n, "early")
	b, err := broker.Start(t.Context(), broker.Options{Properties: n.Settings, FS: disk})
	must(t, err)
	defer func() { must(t, b.Stop(context.Background())) }()
	if first := <-early; first.Topics[0].ErrorCode != 0 {
		t.Errorf("a client that connected during the start got %+v", first.Topics)
	}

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

// firstAnswer asks a broker for a topic until it answers.
func firstAnswer(ctx context.Context, n *Node, topic string) <-chan *kmsg.MetadataResponse {
	first := make(chan *kmsg.MetadataResponse, 1)
	go func() {
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			if answer, err := n.Metadata(ctx, topic); err == nil {
				first <- answer
				return
			}
		}
	}()
	return first
}
